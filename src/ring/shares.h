/*
 * shares.h - how many slots each node should own and lead; private to ring/.
 */
#ifndef RING_SHARES_H
#define RING_SHARES_H

#include "ring/copysets.h"

enum { SHARES_NONE = UINT16_MAX };

struct share {
    const struct copyset_node *node;
    uint32_t pool, rack; /* equal in nodes of one pool, and of one rack */
    double owned, led;   /* slots; `led` is 0 outside the home data centre */
};

/* A pool is a data centre that has its own N, or else the whole ring. */
struct share_pool {
    uint32_t copies;
    uint32_t repeats; /* copies that must go to a rack that already has one */
};

struct shares {
    struct share *of; /* the nodes that can hold copies */
    uint32_t count, copies, slot_count;
    struct share_pool pools[RING_DCS_MAX];
    uint16_t index[RING_NUMBERS]; /* into `of`, or SHARES_NONE */
};

/* Borrows the request's nodes. */
void shares_init(struct shares *shares, const struct copyset_request *request);
void shares_deinit(struct shares *shares);

#endif
