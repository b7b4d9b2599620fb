/*
 * grouping.h - one randomized attempt to group the nodes into few replica sets
 * of the right sizes; private to ring/. It deals in numbers of slots only.
 */
#ifndef RING_GROUPING_H
#define RING_GROUPING_H

#include "ring/shares.h"

struct copyset {
    uint16_t members[RING_OWNERS_MAX]; /* indexes of shares, primary first */
    uint32_t count;
    uint32_t size; /* slots */
};

struct grouping_start {
    const struct shares *shares;
    const struct copyset *old; /* largest first; they may lack members */
    uint32_t old_count;
    uint32_t extra_max; /* old sets to keep beyond each primary's largest */
    uint64_t seed;
};

struct grouping {
    struct copyset *sets; /* distinct; the caller frees them with mem_free() */
    uint32_t count;
    double most_owned, least_owned, most_led; /* as multiples of the share */
};

struct grouping grouping_try(const struct grouping_start *start);
/* For COPYSETS_DIRECT. The old sets must cover all slots. */
struct grouping grouping_direct(const struct shares *shares,
                                const struct copyset *old, uint32_t old_count);

static inline bool
copyset_has(const struct copyset *set, uint32_t node)
{
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->members[i] == node) return true;
    }
    return false;
}

#endif
