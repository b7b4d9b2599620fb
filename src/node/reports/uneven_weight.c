#include "node/reports/uneven_weight.h"

#include "cluster/diagnosis/finding.h"
#include "cluster/topology/weights.h"
#include "node/services/service/api.h"

#include <math.h>
#include <stdio.h>

void
uneven_weight_check(struct worker *worker, const struct diagnosis_sink *sink)
{
    struct ring *ring = worker_ring(worker);
    const struct layout_member *member = NULL;
    const struct layout *layout;
    double own = 0, usual = 0;
    uint32_t self;
    char command[64];

    if (ring == NULL) return;
    lock_take(ring_lock(ring));
    layout = members_layout(ring_members(ring));
    self = members_self_number(ring_members(ring));
    if (layout != NULL) member = layout_find(layout, self);
    if (member != NULL && !member->is_leaving) {
        own = member->target.weight;
        usual = weights_of_equals(ring_members(ring), layout, member);
    }
    lock_drop(ring_lock(ring));
    if (usual <= 0 || !islessgreater(own, usual)) return;
    (void)snprintf(command, sizeof(command), "kula-ctl weight %u %g", self,
                   usual);
    finding_report(sink, FINDING_WEIGHT_UNEVEN, command,
                   "Node %u has the weight %g, but other nodes of its size "
                   "have %g. For an equal share:",
                   self, own, usual);
}
