/*
 * lag.h - how far the followers of this node's sets are behind.
 *
 * Entries carry no time. Instead, one position at a time is timed until the
 * follower has acknowledged it.
 */
#ifndef SETS_LAG_H
#define SETS_LAG_H

#include "sets/sets.h"

/* Advance the measurements. The lock must be held. */
void sets_lag_sample(struct sets *sets);

struct sets_lag {
    int64_t ms;           /* about the age of the oldest entry that it lacks */
    uint32_t dirty_slots; /* of sets in which it lacks entries and gets none */
};

/* Return a node's lag in the sets that this node leads. Takes the lock. */
struct sets_lag sets_lag_of(struct sets *sets, uint32_t node);

#endif
