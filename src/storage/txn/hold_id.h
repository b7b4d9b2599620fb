/*
 * hold_id.h - tell from a transaction's id whether it runs under a hold on all
 * keys (coord/txn/cross_hold.h), and under which.
 *
 *     ordinary transaction   bit 63 is set
 *     ordinary flush         bit 0 is set
 *     hold                   neither, and the low 20 bits are 0
 *     commit or flush in it  the hold's id plus an even number
 */
#ifndef STORAGE_TXN_HOLD_ID_H
#define STORAGE_TXN_HOLD_ID_H

#include "storage/txn/leases.h"

#define HOLD_ID_LOW_BITS UINT64_C(0xfffff)

static inline uint64_t
hold_id_new(uint64_t hash)
{
    return (hash >> 1 | UINT64_C(1) << 62) & ~HOLD_ID_LOW_BITS;
}

/* The ids repeat only long after their records have ended. */
static inline uint64_t
hold_id_inner(uint64_t hold, uint32_t number)
{
    return hold + 2 * (1 + number % (HOLD_ID_LOW_BITS / 2));
}

/* Return the hold that an id names or belongs to, or 0. */
static inline uint64_t
hold_id_of(uint64_t id)
{
    return id & (UINT64_C(1) << 63 | 1) ? 0 : id & ~HOLD_ID_LOW_BITS;
}

static inline bool
hold_id_is_hold(uint64_t id)
{
    return id != 0 && hold_id_of(id) == id;
}

static inline bool
hold_id_is_inner(uint64_t id)
{
    return hold_id_of(id) != 0 && hold_id_of(id) != id;
}

/* On a single node, return true if a hold has leased all slots. */
static inline bool
hold_id_has_all_leases(struct leases *leases)
{
    return leases_any(leases) &&
           hold_id_is_hold(leases_holder(leases, 0).owner);
}

#endif
