/*
 * execution.h - run an admitted command outside the lock of the sets.
 *
 * A write takes the lock again before it unlocks its slots, and appends its
 * entry. So whoever locks a slot finds it as of the log's position. Meanwhile
 * its set keeps its role, and no local_set is freed.
 */
#ifndef CLUSTER_REPLICATION_HOST_EXECUTION_H
#define CLUSTER_REPLICATION_HOST_EXECUTION_H

#include "cluster/replication/host/guard.h"

/* Drop the lock, unless it is held exclusively. `request` is NULL for a read.
 */
void execution_begin(struct local_set *local, uint32_t worker,
                     const struct rset_request *request);
/* The lock is held afterwards, and the role stays until it is dropped. */
void execution_end(struct sets *sets);

/* Take the lock in the middle of a command. Return false if it was held. */
static inline bool
execution_lock(struct sets *sets)
{
    if (lock_order.sets != SETS_MODE_EXECUTING) return false;
    guard_take(sets, SETS_MODE_RETURNED);
    return true;
}

/* Undo execution_lock(), given its result. */
static inline void
execution_unlock(struct sets *sets, bool was_taken)
{
    if (was_taken) guard_drop(sets, SETS_MODE_EXECUTING);
}

/* Around a brief read under a lease. It is not admitted, so exclusive use does
 * not wait for it, and it must not call execution_lock(). */
static inline void
execution_begin_leased(uint32_t worker)
{
    lock_order.sets = SETS_MODE_EXECUTING;
    lock_order.worker = (uint8_t)worker;
}

static inline void
execution_end_leased(void)
{
    lock_order.sets = SETS_MODE_NONE;
}

/* In lock_order.worker, beside the index, while the sets are not held. */
enum { EXECUTION_IN_BRANCH = 0x80 };

/* Around a transaction's branch, or a step of a search. It is not admitted and
 * holds nothing, but the other owners must hear of its reads. */
static inline void
execution_begin_branch(uint32_t worker)
{
    lock_order.worker = (uint8_t)(worker | EXECUTION_IN_BRANCH);
}

static inline void
execution_end_branch(void)
{
    lock_order.worker &= (uint8_t)~EXECUTION_IN_BRANCH;
}

/* ---- With the lock ---- */

/* Return true if a command is executing in the set. */
bool execution_is_in(const struct local_set *local);
/* Return true if a write of the session is executing in the set. */
bool execution_has_session(const struct local_set *local, uint32_t session);
/* Return true if a command may be slow, and at least `least_ms` old. */
bool execution_may_be_slow(const struct sets *sets, int64_t least_ms);
/* Return a bitmap of the workers whose commands are known to be slow. */
uint64_t execution_slow_workers(struct sets *sets);

#endif
