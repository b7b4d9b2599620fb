/*
 * key_locks.h - keep commands away from the keys of prepared transactions.
 *
 * Such a transaction normally has the leases of its slots too, and commands
 * wait in their queues. They meet its locks only at followers, and after a
 * failure.
 */
#ifndef COORD_TXN_KEY_LOCKS_H
#define COORD_TXN_KEY_LOCKS_H

#include "coord/state.h"
#include "replication/host/access.h"

/* ---- With the sets' lock. `local` may be NULL. ---- */

/* Return the oldest other transaction that has locked a key, or NULL. */
const struct ledger_record *set_locks_holder(const struct local_set *local,
                                             const struct cmd_call *call);

static inline bool
set_locks_allow(const struct local_set *local, const struct cmd_call *call)
{
    return local == NULL || LIKELY(local->ledger.prepares == 0) ||
           set_locks_holder(local, call) == NULL;
}

/* The same without a quorum, when the hold of a flush does not count. */
bool set_locks_allow_sloppy(const struct local_set *local,
                            const struct cmd_call *call);

/* For a call that could not run. Return true if it has met a lock and now has a
 * reply: BRANCH_LOCKED, or BUSY if the lock is old. */
bool set_locks_refuse(struct coord *coord, const struct local_set *local,
                      struct cmd_call *call);

/* ---- Without it ---- */

/* The same for KULA.STAGE, whose keys may be in several sets. */
bool set_locks_refuse_stage(struct coord *coord, struct cmd_call *call);

#endif
