/*
 * horizon.h - the stamps up to which a slot is repaired, purged and evicted.
 *
 * replicate.h has the public accessors. Except for horizon_purged_through,
 * these functions require a ring.
 */
#ifndef STORAGE_STORE_HORIZON_H
#define STORAGE_STORE_HORIZON_H

#include "storage/store/state.h"

/* Tombstones up to this stamp may be purged. */
uint64_t horizon_purge_limit(const struct store *store, uint32_t slot,
                             int64_t wall_ms);
bool horizon_may_purge(const struct store *store, uint32_t slot,
                       struct stamp newest, int64_t wall_ms);
/* Record that a tombstone was purged. `expire_ms` is its expiry, or 0. */
void horizon_note_purged(struct ring_slot *ring, uint64_t newest,
                         int64_t expire_ms, int64_t wall_ms);
/* If the tombstone may be purged, record that it was and return true. */
bool horizon_try_purge(struct store *store, uint32_t slot, struct stamp newest,
                       int64_t expire_ms, int64_t wall_ms);
/* If entries newer than `seen` were purged, shed or evicted, tell WATCH that
 * their keys are unknown. */
void horizon_note_unseen(struct store *store, uint32_t slot, struct stamp seen);
/* An absent key may have had a version up to this stamp whose tombstone is
 * purged here but still present on other nodes. */
struct stamp horizon_purged_through(const struct store *store, uint32_t slot,
                                    int64_t wall_ms);
/* store_raise_evicted without telling the observer. Return true if it rose. */
bool horizon_raise_evicted(struct store *store, uint32_t slot,
                           struct stamp stamp);

#endif
