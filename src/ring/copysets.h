/*
 * copysets.h - choose every slot's owners and primary so that there are few
 * replica sets, the nodes have their shares, and little data moves.
 *
 * One node plans and the result is agreed, so floating point is safe here.
 *
 * Source: Cidon et al., "Copysets" (2013).
 */
#ifndef RING_COPYSETS_H
#define RING_COPYSETS_H

#include "ring/map.h"

enum { COPYSETS_PER_NODE_MAX = 4 };

enum copyset_aim {
    COPYSETS_BALANCED,
    COPYSETS_FEWEST, /* few sets matter more than moved data */
    /* Copies go straight to the nodes that lack them, which needs little spare
     * memory. This makes more sets, and does not balance the primaries. */
    COPYSETS_DIRECT,
};

struct copyset_node {
    uint32_t number;
    uint64_t dc, rack;
    double weight;
    bool is_down; /* it should receive no slots, because it cannot be filled */
};

struct copyset_request {
    const struct copyset_node *nodes; /* those that are to hold slots */
    uint32_t count;
    const struct ring_replicas *replicas;
    uint64_t home_dc;              /* as in struct ring_set_rules */
    const struct ring_map *before; /* its target is the starting point */
    enum copyset_aim aim;
};

/* Return the owners of each slot, primary first; free them with mem_free(). The
 * same request gives the same result. */
struct ring_list *copysets_place(const struct copyset_request *request);

#endif
