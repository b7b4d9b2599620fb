#include "cluster/topology/small_node.h"

#include "cluster/member/layout.h"

enum { LARGER_TIMES = 4 };

/* A member that is down keeps its last gauges, so a failure changes nothing. */
static struct gauge_limits
limits_of(const struct members *members, uint32_t number)
{
    struct member_view view;

    if (!members_by_number(members, number, &view))
        return (struct gauge_limits){0};
    return gauges_unpack_limits(view.extras->gauges);
}

bool
small_node_is(const struct members *members, uint32_t number)
{
    return small_node_is_with(members, number, limits_of(members, number));
}

bool
small_node_is_with(const struct members *members, uint32_t number,
                   struct gauge_limits own)
{
    const struct layout *layout = members_layout(members);
    int32_t lead = 0;

    if (layout == NULL || own.disk == 0) return false;
    for (uint32_t i = 0; i < layout->count; i++) {
        const struct layout_member *peer = &layout->members[i];
        uint32_t memory = limits_of(members, peer->number).memory;

        if (peer->number == number || !peer->is_active || memory == 0) continue;
        lead += memory > LARGER_TIMES * own.memory ? 1 : -1;
    }
    return lead > 0;
}
