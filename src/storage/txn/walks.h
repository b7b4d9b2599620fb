/*
 * walks.h - on a single node, keep a lone KEYS, SCAN, DBSIZE, RANDOMKEY or
 * flush apart from the transactions over all keys.
 *
 * Such a command, a walk, reads the store's counts without a lock, and locks
 * only some slots. So it is counted while it runs, and a transaction that has
 * locked or leased all slots must not write until the count is 0. The lock of
 * slot 0 orders the two.
 */
#ifndef STORAGE_TXN_WALKS_H
#define STORAGE_TXN_WALKS_H

#include "storage/txn/lock_id.h"

/* With no slot locked. Return false if a transaction holds all keys. */
static inline bool
walks_begin(struct leases *leases, struct store *store)
{
    bool is_admitted;

    store_lock(store, 0);
    is_admitted = !lock_id_has_all_leases(leases);
    if (is_admitted) atomic_fetch_add(&leases->walks, 1);
    store_unlock(store, 0);
    return is_admitted;
}

static inline void
walks_end(struct leases *leases)
{
    atomic_fetch_sub(&leases->walks, 1);
}

static inline bool
walks_exist(const struct leases *leases)
{
    return atomic_load(&leases->walks) != 0;
}

#endif
