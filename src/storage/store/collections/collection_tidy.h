/*
 * collection_tidy.h - shrink collections that are no longer being written.
 *
 * Drops their obsolete shields, and stores the small ones inline
 * again. None of that changes a key's version. Also frees deleted collections.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_TIDY_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_TIDY_H

#include "storage/store/state.h"

/* Do a bounded amount of work. Call it on each tick, with no slot locked. */
void collection_tidy(struct store *store, int64_t wall_ms);

/* Only inline collections can be compressed. Return true if the others have
 * grown enough for a full node to store the small ones inline, idle or not. */
bool collection_tidy_is_due(const struct store *store);
/* Do so for about `budget` bytes, under the evictor's lock. Return the bytes
 * that collections have released. */
uint64_t collection_tidy_hurry(struct store *store, uint64_t budget,
                               int64_t wall_ms);

#endif
