/*
 * counts.h - store-wide totals of keys, tombstones and external values.
 *
 * DBSIZE and INFO read the totals of keys without a lock, and must not see a
 * part of a transaction. So a thread keeps its changes of those totals to
 * itself until it unlocks a slot. A transaction has made all of them by then.
 */
#ifndef STORAGE_STORE_COUNTS_H
#define STORAGE_STORE_COUNTS_H

#include "base/metrics.h"
#include "storage/store/databases.h"

/* Avoids the atomic instruction when the store has a single thread. */
static inline void
counts_add(const struct store *store, _Atomic int64_t *counter, int64_t delta)
{
    if (store->is_single) {
        atomic_store_explicit(
            counter,
            atomic_load_explicit(counter, memory_order_relaxed) + delta,
            memory_order_relaxed);
    } else {
        atomic_fetch_add_explicit(counter, delta, memory_order_relaxed);
    }
}

/* While a slot's counter has this bit, it does not advance. */
#define COUNTS_CHANGES_PAUSED (UINT64_C(1) << 63)

static inline _Atomic uint64_t *
counts_changes(struct store *store, uint32_t slot)
{
    return &store->changes[store->is_single ? 0 : slot];
}

static inline void
counts_add_changes(struct store *store, uint32_t slot, uint64_t count)
{
    _Atomic uint64_t *changes = counts_changes(store, slot);

    metric_add(changes, count * (metric_get(changes) < COUNTS_CHANGES_PAUSED));
}

static inline void
counts_add_change(struct store *store, uint32_t slot)
{
    counts_add_changes(store, slot, 1);
}

struct db_totals {
    int64_t keys, expires;
};

struct counts_pending {
    struct store *store; /* NULL: nothing is pending */
    uint32_t first_db, last_db;
    struct db_totals dbs[STORE_DBS];
};

extern thread_local struct counts_pending counts_pending;

/* Change a database's totals when this thread next unlocks a slot. If `slot` is
 * not locked, change them now. */
void counts_defer(struct store *store, uint32_t slot, uint32_t db,
                  struct db_totals delta);
/* Make this thread's changes of the store's totals visible, if it has any. */
void counts_publish(struct store *store);
/* Return the totals, with this thread's pending changes. */
struct db_totals counts_totals(const struct store *store, uint32_t db);

static inline void
counts_add_totals(struct store *store, uint32_t db, struct db_totals delta)
{
    if (delta.keys != 0) counts_add(store, &store->keys[db], delta.keys);
    if (delta.expires != 0)
        counts_add(store, &store->expires[db], delta.expires);
}

static inline void
counts_change(struct store *store, uint32_t slot, uint32_t db,
              struct db_totals delta)
{
    if (store->is_single) {
        counts_add_totals(store, db, delta);
    } else {
        counts_defer(store, slot, db, delta);
    }
}

static inline void
counts_add_key(struct store *store, const struct store_key *key, int32_t delta)
{
    counts_change(store, key->slot, key->db, (struct db_totals){.keys = delta});
    databases_count_key(store, key->slot, key->db, delta);
}

/* The number of external values whose header is in ordinary memory. */
static inline int64_t
counts_unpaged_headers(const struct store *store)
{
    return atomic_load_explicit(&store->external_count, memory_order_relaxed) -
           atomic_load_explicit(&store->paged_count, memory_order_relaxed);
}

/* Count one more (1) or one fewer (-1). The slot must be locked. */
void counts_add_tombstone(struct store *store, uint32_t slot,
                          const struct object *object, int32_t delta);
/* The two halves of that: the slot's counts, and the store's. */
void counts_add_slot_tombstone(struct store *store, uint32_t slot,
                               const struct object *object, int32_t delta);
void counts_add_store_tombstone(struct store *store,
                                const struct object *object, int32_t delta);
/* This leaves the slot's count of stubs to the caller. */
void counts_add_external(struct store *store, uint32_t bytes, bool is_stub,
                         int32_t sign);

/* Sums over all databases. */
uint64_t counts_all_expires(const struct store *store);

#endif
