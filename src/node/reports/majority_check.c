#include "node/reports/majority_check.h"

#include "cluster/diagnosis/finding.h"
#include "cluster/member/ring_view.h"
#include "cluster/topology/copies.h"
#include "cluster/topology/racks.h"
#include "node/services/service/api.h"

/* Return true if a zone that is cut off would serve, and the others could do
 * without it. An undivided ring needs a majority already. */
static bool
can_zone_be_stale(struct ring *ring)
{
    const struct layout *layout;
    uint32_t largest = 0;

    lock_take(ring_lock(ring));
    layout = members_layout(ring_members(ring));
    if (copies_are_divided(layout)) largest = racks_largest_minority(layout);
    lock_drop(ring_lock(ring));
    return !ring_view(ring)->is_strict &&
           largest >= max_u64(ring_view(ring)->write_quorum, 2);
}

void
majority_check(struct worker *worker, const struct diagnosis_sink *sink)
{
    struct ring *ring = worker_ring(worker);
    const struct cmd_shared *shared = worker_shared(worker);
    int64_t value = settings_int(shared->settings, SETTING_SLOPPY_QUORUM);

    if (ring == NULL || shared->is_loading) return;
    if (value == 0 &&
        !settings_is_set(shared->settings, SETTING_SLOPPY_QUORUM) &&
        can_zone_be_stale(ring)) {
        finding_report(
            sink, FINDING_ZONE_CAN_BE_STALE,
            "kula-ctl config set sloppy-quorum majority",
            "A zone that is cut off keeps its clients, and gives "
            "them stale values. To make it refuse commands instead, even if "
            "the other zones have failed:");
    }
}
