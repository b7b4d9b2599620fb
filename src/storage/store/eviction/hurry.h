/*
 * hurry.h - compress faster while memory is short, so that fewer keys are
 * evicted and fewer writes refused.
 */
#ifndef STORAGE_STORE_EVICTION_HURRY_H
#define STORAGE_STORE_EVICTION_HURRY_H

#include "storage/store/store.h"

enum { HURRY_BYTES = 16 * 1024 }; /* in one step; small values take 0.5 ms */

/* Return true if compression may yet make room, so that nothing is evicted or
 * refused meanwhile. */
bool hurry_may_help(const struct store *store, uint64_t max_bytes,
                    size_t bytes);

/* No compression reaches a limit that an empty store would exceed. */
bool hurry_can_reach(const struct store *store, uint64_t max_bytes);

/*
 * Compress for a write of `bytes` to a full store. Return true if it may then
 * proceed. A lap takes seconds, so a write does only its part: those that are
 * admitted during a lap add a 32nd of the data. Far above the limit, a write
 * must free its own size.
 */
bool hurry_for_write(struct store *store, uint64_t max_bytes, size_t bytes,
                     int64_t wall_ms);

/* Hurry the hand well below the limit, so that writers seldom wait for it, and
 * the ring does not take this node for full. Return true after a step. */
bool hurry_ahead(struct store *store, uint64_t budget);

/* Copies arrive without asking for room, so this step grows with them. */
void hurry_for_copies(struct store *store);

#endif
