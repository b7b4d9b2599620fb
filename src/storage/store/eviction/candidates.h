/*
 * candidates.h - mark and count the entries that eviction rules allow to evict.
 *
 * The mark is a bit in the bucket, so the hands pass protected keys without
 * reading them. Each write sets it. After a change of policy the marks are
 * stale until a pass has visited all entries, so they never decide an eviction
 * alone. They are neither set nor used where the bucket's bit for an expiry
 * suffices: without rules, and without policy_note_implied_expiry().
 */
#ifndef STORAGE_STORE_EVICTION_CANDIDATES_H
#define STORAGE_STORE_EVICTION_CANDIDATES_H

#include "storage/store/eviction/policy.h"
#include "storage/store/state.h"

static inline bool
candidates_are_marked(const struct store *store)
{
    return UNLIKELY(store->policies.rules != NULL ||
                    (store->policies.has_implied_expiry &&
                     policy_is_volatile(store->policies.fallback)));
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
/* The same, but false for a candidate that must stay for now. */
bool candidates_may_evict(struct store *store, uint32_t slot,
                          struct place place);
void candidates_mark(struct store *store, uint32_t slot, struct place place,
                     bool is_candidate);

/* Advance the pass, which also measures the protected keys. The tick rests
 * between passes. Both need the evictor's lock, and no slot lock. */
bool candidates_step(struct store *store); /* false: a slot is busy */
void candidates_tick(struct store *store);

#endif
