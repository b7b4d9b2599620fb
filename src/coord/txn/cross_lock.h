/*
 * cross_lock.h - isolate a transaction that uses KEYS, SCAN, DBSIZE, RANDOMKEY
 * or a flush, by keeping all other commands out until it ends.
 *
 * In a ring, it takes the lock of a flush (scatter/atomic_flush.h) on all
 * databases of every set. That is in the logs, so followers and new primaries
 * obey it too. The transaction's own requests pass it by their ids
 * (txn/lock_id.h). On a single node, it leases all slots.
 *
 * There is no deadlock. The lock comes before any lease. All such locks queue
 * at the set of slot 0, and only then wait for prepares. One that has lost that
 * set loses the others as soon as another waits for them. A transaction that
 * meets a lock gives up its leases, and a backup pauses only after all such
 * locks have ended.
 *
 * The primaries end a lock that is no longer renewed. That is safe at any time:
 * a set refuses to commit without it, and the transaction checks that all sets
 * still have it before it writes or replies.
 */
#ifndef COORD_TXN_CROSS_LOCK_H
#define COORD_TXN_CROSS_LOCK_H

#include "coord/txn/cross_state.h"

/* For a command over all keys. Return false, and restart, if the attempt should
 * have begun with a lock. */
bool cross_lock_require(struct cross *cross);
/* Before an attempt takes leases. It gets no lock below level 13, or in sloppy
 * mode while a set has no quorum. */
void cross_lock_take(struct cross *cross);
/* Before a write: abandon the attempt unless all that it has read still holds.
 */
void cross_lock_check(struct cross *cross);
/* With `confirms`, abandon the attempt if the lock had ended early. This also
 * runs for an attempt that has been abandoned. */
void cross_lock_release(struct cross *cross, bool confirms);
/* Keep the lock from ending, or give it up if it delays a change of sets. It
 * does not suspend the fiber. */
void cross_lock_renew(struct cross *cross);

#endif
