/*
 * candidates.h - mark and count the entries that eviction rules allow to evict.
 *
 * The mark is a bit in the bucket, so the hands pass protected keys without
 * reading them. Each write sets it. After a change of policy the marks are
 * stale until a pass has visited all entries, so they never decide an eviction
 * alone. Without rules, they are neither set nor used.
 */
#ifndef STORAGE_STORE_EVICTION_CANDIDATES_H
#define STORAGE_STORE_EVICTION_CANDIDATES_H

#include "storage/store/state.h"

static inline bool
candidates_are_marked(const struct store *store)
{
    return UNLIKELY(store->policies.rules != NULL);
}

static inline bool
candidates_are_stale(const struct store *store)
{
    return candidates_are_marked(store) &&
           store->candidates.version != store->policies.version;
}

/* Return true if the entry may be evicted now, and correct its mark. The slot
 * must be locked for both. */
bool candidates_update(struct store *store, uint32_t slot, struct place place);
void candidates_mark(struct store *store, uint32_t slot, struct place place,
                     bool is_candidate);

/* Advance the pass, which also measures the protected keys. The tick rests
 * between passes. Both need the evictor's lock, and no slot lock. */
bool candidates_step(struct store *store); /* false: a slot is busy */
void candidates_tick(struct store *store);

#endif
