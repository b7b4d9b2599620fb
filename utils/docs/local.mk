# The manual is installed beside README.
dist_doc_DATA += \
	utils/docs/architecture.md \
	utils/docs/autoscaling.md \
	utils/docs/benchmarks.md \
	utils/docs/capacity.md \
	utils/docs/cluster-clients.md \
	utils/docs/colocation.md \
	utils/docs/commands.md \
	utils/docs/connecting.md \
	utils/docs/consistency.md \
	utils/docs/console.png \
	utils/docs/contributing.md \
	utils/docs/data-centres.md \
	utils/docs/deployment.md \
	utils/docs/documents.md \
	utils/docs/from-redis.md \
	utils/docs/glossary.md \
	utils/docs/kubernetes.md \
	utils/docs/latency.md \
	utils/docs/limits.md \
	utils/docs/membership.md \
	utils/docs/migration.md \
	utils/docs/monitoring.md \
	utils/docs/operations.md \
	utils/docs/persistence.md \
	utils/docs/pipelines.md \
	utils/docs/pubsub.md \
	utils/docs/redis-compatibility.md \
	utils/docs/release-notes.md \
	utils/docs/scripting.md \
	utils/docs/security.md \
	utils/docs/sizing.md \
	utils/docs/transactions.md \
	redis-compat/DIFFERENCES \
	redis-compat/commands.tsv
