/*
 * folding.h - decide which of a counter's shares an increment may move into its
 * base, so that counters do not grow with age (version/README).
 */
#ifndef STORAGE_STORE_FOLDING_H
#define STORAGE_STORE_FOLDING_H

#include "storage/store/store.h"
#include "storage/version/counter.h"

/* Record that no member, however long it has been silent, holds an undelivered
 * write up to `committed`. All members must honour COUNTER_IDLE_MS, so the ring
 * must have reached FEATURE_LEVEL_FLOOR. Unlocked; needs a ring. */
void folding_set_bounds(struct store *store, struct stamp committed,
                        int64_t wall_ms);
/* Return which shares of the slot's counters an ordered write may fold. */
struct counter_horizon folding_horizon(const struct store *store,
                                       uint32_t slot);

#endif
