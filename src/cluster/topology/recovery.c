/*
 * Two groups of survivors never both act, because each lacks heirs for the
 * other. Within a group, the oldest voter acts. That is not always the leader:
 * two nodes can disagree on a probation, and would then both force a layout.
 */
#include "cluster/topology/recovery.h"

#include "cluster/member/heirs.h"
#include "cluster/topology/plan.h"
#include "cluster/topology/vote.h"

#include <stdio.h>

bool
recovery_request(const struct members *members,
                 struct topology_request *request)
{
    struct member_view self, view;

    if (!heirs_replace_all(members) ||
        !members_by_number(members, members_self_number(members), &self) ||
        !vote_is_voter(members, &self))
        return false;
    *request = (struct topology_request){.kind = TOPOLOGY_REMOVE,
                                         .source = TOPOLOGY_SELF_HEALING,
                                         .is_forced = true};
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (!vote_is_voter(members, &view)) continue;
        if (view.health != MEMBER_UP) {
            if (request->node_count == TOPOLOGY_NODES_MAX) return false;
            request->nodes[request->node_count++] = (uint16_t)view.number;
        } else if (member_seniority(view.era, view.number) <
                   member_seniority(self.era, self.number)) {
            return false;
        }
    }
    (void)snprintf(request->reason, sizeof(request->reason),
                   "empty nodes took their addresses, and no majority is left");
    return request->node_count > 0;
}

uint32_t
recovery_find_blocker(const struct members *members)
{
    uint32_t voters = 0, staying = 0, leaver = RING_NOBODY;
    struct member_view view;

    if (!heirs_are_enabled(members) || members_layout(members) == NULL)
        return RING_NOBODY;
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (!vote_is_voter(members, &view)) continue;
        voters++;
        staying += view.health == MEMBER_UP && !view.is_self;
        if (view.health != MEMBER_UP && !heirs_replace(members, &view) &&
            layout_find(members_layout(members), view.number)->is_leaving)
            leaver = view.number;
    }
    return 2 * staying > voters ? RING_NOBODY : leaver;
}
