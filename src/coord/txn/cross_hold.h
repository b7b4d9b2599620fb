/*
 * cross_hold.h - isolate a transaction that uses KEYS, SCAN, DBSIZE, RANDOMKEY
 * or a flush, by keeping all other commands out until it ends.
 *
 * In a ring, it takes the hold of a flush (scatter/atomic_flush.h) on all
 * databases of every set. That is in the logs, so followers and new primaries
 * obey it too. The transaction's own requests pass it by their ids
 * (txn/hold_id.h). On a single node, it leases all slots.
 *
 * There is no deadlock. The hold comes before any lease. All holds queue at the
 * set of slot 0, and only then wait for prepares. One that has lost that set
 * loses the others as soon as another waits for them. A transaction that meets
 * a hold gives up its leases, and a backup pauses only after all holds have
 * ended.
 *
 * The primaries end a hold that is no longer renewed. That is safe at any time:
 * a set refuses to commit without it, and the transaction checks that all sets
 * still have it before it writes or replies.
 */
#ifndef COORD_TXN_CROSS_HOLD_H
#define COORD_TXN_CROSS_HOLD_H

#include "coord/txn/cross_state.h"

/* For a command over all keys. Return false, and restart, if the attempt should
 * have begun with a hold. */
bool cross_hold_require(struct cross *cross);
/* Before an attempt takes leases. It gets no hold below level 13, or in sloppy
 * mode while a set has no quorum. */
void cross_hold_take(struct cross *cross);
/* Before a write: abandon the attempt unless all that it has read still holds.
 */
void cross_hold_check(struct cross *cross);
/* With `confirms`, abandon the attempt if the hold had ended early. This also
 * runs for an attempt that has been abandoned. */
void cross_hold_release(struct cross *cross, bool confirms);
/* Keep the hold from ending, or give it up if it delays a change of sets. It
 * does not suspend the fiber. */
void cross_hold_renew(struct cross *cross);

#endif
