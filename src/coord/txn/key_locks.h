/*
 * key_locks.h - keep commands away from the keys of prepares and holds.
 *
 * A lock has no queue. Its waiters try again when a prepare ends. One that
 * short commits could starve claims the key, and they cannot prepare it for a
 * while.
 */
#ifndef COORD_TXN_KEY_LOCKS_H
#define COORD_TXN_KEY_LOCKS_H

#include "cluster/replication/host/access.h"
#include "coord/state.h"
#include "coord/windows/passage.h"

/* A sloppy SET or DEL can pass what causes the first error, but not the second.
 * So cross.c splits an MSET only after the first. */
#define STUCK_HOLD_ERROR                                                       \
    "NOQUORUM a key is held by a write whose order is at owners that cannot "  \
    "be reached; nothing was written"
#define STUCK_LOCK_ERROR                                                       \
    "NOQUORUM a key is locked by a transaction whose outcome is at owners "    \
    "that cannot be reached; nothing was written"
#define ALL_KEYS_BUSY_ERROR                                                    \
    "BUSY a script or transaction holds all keys; nothing was written. "       \
    "SCRIPT KILL can stop a script."

/* ---- With the sets' lock. `local` may be NULL. ---- */

/* Return the oldest other transaction that has locked a key, or NULL. */
const struct ledger_record *set_locks_holder(const struct local_set *local,
                                             const struct cmd_call *call);

/* Return true if no prepare and no hold is in the call's way. */
static inline bool
set_locks_allow(const struct local_set *local, const struct cmd_call *call)
{
    return local == NULL ||
           LIKELY((local->ledger.prepares | local->ledger.holds) == 0) ||
           (set_locks_holder(local, call) == NULL &&
            passage_conflict(local, call) == NULL);
}

/* The same without a quorum, when only the prepares of keys count. */
bool set_locks_allow_sloppy(const struct local_set *local,
                            const struct cmd_call *call);
/* Return true if an old lock or lease may only have waited for a quorum, or for
 * this worker, and is about to end. */
bool set_locks_follow_outage(const struct coord *coord, bool counts_present);
/* Return true if a key stays locked until its own set has a quorum again. */
bool set_locks_outlast_outage(const struct coord *coord,
                              const struct local_set *local,
                              const struct cmd_call *call);

/* For a call that could not run. Return true if it has met a lock and now has a
 * reply: BRANCH_LOCKED, NOQUORUM if the lock awaits one, or BUSY if it is old.
 */
bool set_locks_refuse(struct coord *coord, struct op *op,
                      struct local_set *local, struct cmd_call *call);
/* The op has executed after it had met holds. */
void set_locks_leave(struct coord *coord, struct op *op,
                     struct local_set *local);
/* Have the op try again when that hold ends, or with 0, any prepare or hold. */
void set_locks_await(struct coord *coord, struct op *op, uint64_t hold);
/* As set_locks_refuse(), for PREPARE or DECIDE of a short commit, which may
 * also have met a lease. */
bool set_locks_refuse_short(struct coord *coord, struct op *op,
                            const struct local_set *local,
                            struct cmd_call *call);
bool set_locks_is_claimed(const struct local_set *local, uint64_t hash);
bool set_locks_are_claimed(const struct local_set *local,
                           const struct cmd_call *call);
/* A lock on all keys has kept out a command, or one that takes several
 * rounds.
 */
void set_locks_claim_all(const struct coord *coord, bool has_rounds);
/* Return true if a lock on all keys must wait, because earlier ones have kept
 * commands out. */
bool set_locks_is_all_claimed(const struct coord *coord,
                              const struct local_set *local, uint64_t lock);
/* Return true if a transaction has locked all keys for so long that other
 * commands get ALL_KEYS_BUSY_ERROR. It takes the sets' lock itself, and also
 * works on a single node. */
bool set_locks_has_stuck_lock(const struct coord *coord);
/* A prepare or hold ends: wake the workers that have waiters. */
void set_locks_wake(struct coord *coord);

/* ---- Without it ---- */

/* Return true if this worker has been woken. */
bool set_locks_are_due(const struct coord *coord);
/* Let its waiters try again. */
void set_locks_retry(struct coord *coord);

/* As set_locks_refuse() for KULA.STAGE, whose keys may be in several sets. */
bool set_locks_refuse_stage(struct coord *coord, struct op *op,
                            struct cmd_call *call);

#endif
