/*
 * traces.h - what remains of a provisional write that is evicted undelivered.
 *
 * Another side may have an older version of its key. So the write becomes a
 * tombstone, and many tombstones become one floor. Both are ordinary cells.
 * The slot must be locked, and writes up to `since` must have committed.
 */
#ifndef STORE_TRACES_H
#define STORE_TRACES_H

#include "store/provisional.h"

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
 * tombstones. Only databases in which `keys` protects nothing count. Return
 * false if the slot has no more than `kept` of them. */
bool traces_find_floor(struct store *store, const struct store *keys,
                       uint32_t slot, struct stamp since, uint64_t kept,
                       struct record *floor);

/* Such a floor has node number 0 in its stamp, unlike that of a flush. */
static inline bool
traces_is_floor(const struct record *record)
{
    return record->kind == RECORD_FLOOR && record->db < STORE_DBS &&
           stamp_is_provisional(record->stamp) &&
           stamp_node(record->stamp) == 0;
}

/* Before such a floor is joined: add tombstones to `cells` for the collections
 * that it would remove in part. Return false if it must not be joined, because
 * this node protects keys. The tombstones then cover the evictable ones. */
bool traces_admit_floor(struct store *store, const struct record *floor,
                        struct buf *cells);

#endif
