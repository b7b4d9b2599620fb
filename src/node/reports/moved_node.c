#include "node/reports/moved_node.h"

#include "base/printable.h"
#include "cluster/diagnosis/finding.h"
#include "cluster/topology/racks.h"
#include "node/services/service/api.h"

/* Name the nodes of this rack that have keys in common, if this node is one.
 * They all get the same text, and so one line of the status. */
static void
describe_sharing(const struct ring *ring, uint32_t self, struct buf *text)
{
    const struct ring_map *map = ring_view_map(ring_view(ring));
    bool shares[RING_NUMBERS] = {false};
    struct member_view view;

    if (!members_by_number(ring_members(ring), self, &view) ||
        !racks_find_sharing(ring_members(ring), map, self, shares))
        return;
    for (uint32_t number = 1; number < RING_NUMBERS; number++) {
        if (shares[number])
            buf_must_printf(text, "%s %u", text->used > 0 ? "," : "Nodes",
                            number);
    }
    buf_must_printf(text, " hold copies of the same keys, and are in rack \"");
    printable_add_name(text, bytes_str(view.facts->rack));
    buf_must_printf(text, "\".");
}

static enum racks_edit
find_edit(const struct ring *ring, struct buf *sharing)
{
    const struct members *members = ring_members(ring);
    const struct layout *layout = members_layout(members);
    uint32_t self = members_self_number(members);
    const struct layout_member *member =
        layout != NULL ? layout_find(layout, self) : NULL;
    enum racks_edit edit =
        member != NULL ? racks_compare(members, member) : RACKS_SAME;

    if (edit != RACKS_OTHER_RACK) return edit;
    if (!member->is_active) return RACKS_SAME; /* its promotion adopts it */
    /* A node that is starting cannot tell yet where its copies are. */
    if (ring_view_map(ring_view(ring)) == NULL) return RACKS_SAME;
    describe_sharing(ring, self, sharing);
    return edit;
}

void
moved_node_check(struct worker *worker, const struct diagnosis_sink *sink)
{
    struct ring *ring = worker_ring(worker);
    struct buf sharing = {0};
    enum racks_edit edit;

    if (ring == NULL) return;
    lock_take(ring_lock(ring));
    edit = find_edit(ring, &sharing);
    lock_drop(ring_lock(ring));
    if (edit == RACKS_OTHER_DATACENTER)
        finding_report(
            sink, FINDING_DATACENTER_CHANGED, "kula-ctl replace",
            "The datacenter has changed, but a member keeps the one "
            "in which it joined. Restore that line, or start an empty "
            "node in the new one and run 'kula-ctl replace'.");
    else if (sharing.used > 0)
        finding_report(
            sink, FINDING_RACK_SHARES_COPIES, "kula-ctl rebalance",
            "The rack has changed since the copies were placed. %.*s "
            "When all racks are right, run 'kula-ctl rebalance'. On "
            "Kubernetes, delete one of those pods instead, so that it moves.",
            (int)sharing.used, sharing.data);
    else if (edit == RACKS_OTHER_RACK)
        finding_report(
            sink, FINDING_RACK_CHANGED, "kula-ctl rebalance",
            "The rack has changed, but holds no second copy of this "
            "node's keys. To use it for later changes of members, run "
            "'kula-ctl rebalance'.");
    buf_deinit(&sharing);
}
