/*
 * tombstone.h - create and purge tombstones, in a ring.
 */
#ifndef STORAGE_STORE_TOMBSTONE_H
#define STORAGE_STORE_TOMBSTONE_H

#include "storage/store/entry.h"

/* Replace an entry by a tombstone, or remove it if memory runs out. The
 * tombstone of an expired value keeps its expiry. */
void tombstone_put(struct store *store, struct found *found,
                   const struct store_key *key, struct stamp stamp,
                   const struct tail *tail, bool keeps_expiry);
/* Purge tombstones below the horizon, visiting about `budget` entries. No lock
 * may be held. */
void tombstone_purge(struct store *store, uint32_t budget, int64_t wall_ms);

#endif
