# The manual is installed beside README.
referencedir = $(docdir)/reference
internalsdir = $(docdir)/internals

dist_doc_DATA += \
	utils/docs/applications.md \
	utils/docs/from-redis.md \
	utils/docs/guarantees.md \
	utils/docs/index.md \
	utils/docs/install.md \
	utils/docs/overview.md \
	utils/docs/runbook.md \
	utils/docs/troubleshooting.md \
	redis-compat/DIFFERENCES \
	redis-compat/commands.tsv

dist_reference_DATA = \
	utils/docs/reference/autoscaling.md \
	utils/docs/reference/benchmarks.md \
	utils/docs/reference/capacity.md \
	utils/docs/reference/cluster-clients.md \
	utils/docs/reference/colocation.md \
	utils/docs/reference/commands.md \
	utils/docs/reference/connecting.md \
	utils/docs/reference/consistency.md \
	utils/docs/reference/console.png \
	utils/docs/reference/data-centres.md \
	utils/docs/reference/deployment.md \
	utils/docs/reference/documents.md \
	utils/docs/reference/glossary.md \
	utils/docs/reference/kubernetes.md \
	utils/docs/reference/latency.md \
	utils/docs/reference/limits.md \
	utils/docs/reference/membership.md \
	utils/docs/reference/migration.md \
	utils/docs/reference/monitoring.md \
	utils/docs/reference/operations.md \
	utils/docs/reference/persistence.md \
	utils/docs/reference/pipelines.md \
	utils/docs/reference/pubsub.md \
	utils/docs/reference/redis-compatibility.md \
	utils/docs/reference/release-notes.md \
	utils/docs/reference/scripting.md \
	utils/docs/reference/security.md \
	utils/docs/reference/server-view.md \
	utils/docs/reference/sizing.md \
	utils/docs/reference/transactions.md

dist_internals_DATA = \
	utils/docs/internals/architecture.md \
	utils/docs/internals/budgets.md \
	utils/docs/internals/contributing.md \
	utils/docs/internals/placement.md \
	utils/docs/internals/ranks.md
