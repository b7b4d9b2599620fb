/*
 * lock_id.h - tell from a transaction's id whether it runs under a lock on all
 * keys (coord/txn/cross_lock.h), and under which.
 *
 *     ordinary transaction   bit 63 is set
 *     ordinary flush         bit 0 is set
 *     lock                   neither, and the low 20 bits are 0
 *     commit or flush in it  the lock's id plus an even number
 */
#ifndef STORAGE_TXN_LOCK_ID_H
#define STORAGE_TXN_LOCK_ID_H

#include "storage/txn/leases.h"

#define LOCK_ID_LOW_BITS UINT64_C(0xfffff)

static inline uint64_t
lock_id_new(uint64_t hash)
{
    return (hash >> 1 | UINT64_C(1) << 62) & ~LOCK_ID_LOW_BITS;
}

/* The ids repeat only long after their records have ended. */
static inline uint64_t
lock_id_inner(uint64_t lock, uint32_t number)
{
    return lock + 2 * (1 + number % (LOCK_ID_LOW_BITS / 2));
}

/* Return the lock that an id names or belongs to, or 0. */
static inline uint64_t
lock_id_of(uint64_t id)
{
    return id & (UINT64_C(1) << 63 | 1) ? 0 : id & ~LOCK_ID_LOW_BITS;
}

static inline bool
lock_id_is_outer(uint64_t id)
{
    return id != 0 && lock_id_of(id) == id;
}

static inline bool
lock_id_is_inner(uint64_t id)
{
    return lock_id_of(id) != 0 && lock_id_of(id) != id;
}

/* On a single node, return true if a lock has leased all slots. */
static inline bool
lock_id_has_all_leases(struct leases *leases)
{
    return leases_any(leases) &&
           lock_id_is_outer(leases_holder(leases, 0).owner);
}

#endif
