#include "node/reports/outdated_log.h"

#include "cluster/diagnosis/finding.h"
#include "cluster/replication/host/recovered.h"
#include "node/services/service/api.h"
#include "node/services/settings/events.h"

enum { SHOWN_MS = 24 * 60 * 60 * 1000 };

void
outdated_log_tick(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    int64_t now_ms = worker_env(worker)->now_ms;
    struct recovered_revival *revival;

    if (ring == NULL) return;
    revival = recovered_revival(ring_sets(ring));
    if (!atomic_load(&revival->has_happened)) return;
    if (revival->reported_ms == 0) {
        revival->reported_ms = now_ms;
        ring_enter(worker);
        events_record(worker, EVENT_SELF_HEALING, "recover",
                      "node %u continued from a commit log that was out of "
                      "date, because no owner had a current one",
                      ring_view(ring)->self);
        ring_leave(worker);
    } else if (now_ms - revival->reported_ms > SHOWN_MS) {
        atomic_store(&revival->has_happened, false);
        revival->reported_ms = 0;
    }
}

void
outdated_log_report(const struct node *node, const struct diagnosis_sink *sink)
{
    struct ring *ring = node_ring(node);

    if (ring != NULL &&
        atomic_load(&recovered_revival(ring_sets(ring))->has_happened))
        finding_report(
            sink, FINDING_LOGS_OUTDATED, "",
            "The ring came back from commit logs that were all out of "
            "date. Later writes are lost, and "
            "deleted keys may be back. Flush the data or restore a "
            "backup if that matters. This warning ends after a day, "
            "or when the node restarts.");
}
