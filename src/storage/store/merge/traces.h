/*
 * traces.h - what remains of a provisional write that is evicted undelivered.
 *
 * Another side may have an older version of its key. So the write becomes a
 * tombstone, and many tombstones become one floor. Both are ordinary cells.
 *
 * A floor would remove protected keys too. A database that can have some gets a
 * marker instead: the tombstone of a reserved key, with the floor's stamp. It
 * is stored and delivered like any other, and its receiver evicts the older
 * keys.
 *
 * The slot must be locked, and writes up to `since` must have committed.
 */
#ifndef STORAGE_STORE_MERGE_TRACES_H
#define STORAGE_STORE_MERGE_TRACES_H

#include "storage/store/merge/provisional.h"

/* Before a key is evicted: add its tombstone to `cells` if it needs one. */
void traces_add(struct store *store, uint32_t slot, uint64_t hash,
                struct stamp since, struct buf *cells);
/* After the evictions: store the tombstones, and release `cells`. Call it with
 * no slot locked. */
void traces_store(struct store *store, struct buf *cells, int64_t wall_ms);

static inline bool
traces_is_needed(struct stamp newest, struct stamp since)
{
    return stamp_is_provisional(newest) && newest.bits > since.bits;
}

/* Return true if tombstones take over a quarter of a full node's data. Sets
 * *kept to the number that each slot may have. Needs no lock. */
bool traces_are_too_many(const struct store *store, uint64_t *kept);
/* Find a floor for about the older half of one database's provisional
 * tombstones. Only those of keys that `keys` could evict count. Return
 * false if the slot has no more than `kept` of them. */
bool traces_find_floor(struct store *store, const struct store *keys,
                       uint32_t slot, struct stamp since, uint64_t kept,
                       struct record *floor);

/* Replace the tombstones below such a floor by a marker. Add the uint64_t
 * hashes of all changed entries to `changed`. */
void traces_put_marker(struct store *store, const struct store *keys,
                       const struct record *floor, struct stamp since,
                       int64_t wall_ms, struct buf *changed);

/* Return true for such a floor or its marker. Their stamps have node number 0,
 * unlike those of a flush or a deletion. */
bool traces_is_floor(const struct record *record);

/* Before either is joined: add tombstones to `cells` for the collections that a
 * floor would remove in part. Return false for a marker, or if this node
 * protects keys. The tombstones then cover the evictable ones. */
bool traces_admit_floor(struct store *store, const struct record *floor,
                        struct buf *cells);

#endif
