/*
 * ranges.h - places the members of a draft layout in few replica sets
 * (ring/copysets.h). All owners of a range get a token at its last slot.
 */
#ifndef CLUSTER_TOPOLOGY_RANGES_H
#define CLUSTER_TOPOLOGY_RANGES_H

#include "cluster/member/layout.h"
#include "ring/copysets.h"

struct ranges_input {
    const struct ring_map *before; /* its target is the starting point */
    const bool *is_down;           /* by node number; NULL: all are up */
    uint64_t home_dc;
    enum copyset_aim aim;
};

/* Give a member without tokens a placeholder, so that it is placed next. */
void ranges_admit(struct layout_member *member);
/* Replace the target tokens of all members that have any. */
void ranges_place(struct layout *draft, const struct ranges_input *input);
/* Return true if every range's owners in the draft's map have a token at its
 * end. A lost member or another rack makes the walk go on to other ranges. */
bool ranges_are_intact(const struct layout *draft, const struct ring_map *map);

#endif
