/*
 * half.h - decide whether some owners are at least half of their ring.
 *
 * In a network partition, only such a side serves clients. Self-healing applies
 * the same rule to the absent members, so it never removes a side that may be
 * taking writes.
 */
#ifndef RING_HALF_H
#define RING_HALF_H

#include "base/base.h"

struct half_owner {
    uint64_t dc, rack;
    bool is_on_side;
};

struct half_count {
    uint32_t owners, on_side;
    uint32_t rack_count; /* 3 means three or more */
    /* The first two racks. A rack is on the side if all its owners are. */
    struct half_owner racks[2];
};

/* Set `dc` to the data centre of the node in question, and the rest to zero. */
struct half {
    uint64_t dc;
    struct half_count local, ring;
};

/* Call it once for each owner of the ring. */
void half_add(struct half *half, struct half_owner owner);
/* Return true if the side has half of the owners of that data centre, or of the
 * ring. One of exactly two racks counts as half, whatever its size. */
bool half_is_met(const struct half *half);

#endif
