/*
 * flush_step.h - a primary's side of an atomic flush (scatter/atomic_flush.h).
 *
 *     kula.flush step
 *
 *     step   u8 enum flush_phase | varint database + 1 | u64 flush | u64 set |
 *            u64 floor | bytes others | [u8 1: sparse]
 *
 * The reply is FLUSH_REFUSED, or the flush's floor as an integer. A lock is a
 * prepare in the set's ledger that locks the database. Its command is the step.
 *
 * LOCK chooses the floor. So if the set loses its quorum and flushes much
 * later, it keeps the sloppy writes that it has accepted meanwhile.
 *
 * From level 13, a transaction can take a lock that never flushes, and whose
 * floor is 0 (txn/cross_lock.h). Its commits and flushes run inside that lock.
 */
#ifndef COORD_ONE_SET_FLUSH_STEP_H
#define COORD_ONE_SET_FLUSH_STEP_H

#include "cluster/replication/host/access.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"
#include "storage/txn/lock_id.h"

enum flush_phase {
    FLUSH_ALONE,   /* flush the ring's only set */
    FLUSH_LOCK,    /* `others` has the set that decides */
    FLUSH_DECIDE,  /* flush, and replace the lock by an outcome for `others` */
    FLUSH_FINISH,  /* flush, and end the lock */
    FLUSH_RELEASE, /* only end the lock */
    FLUSH_CHECK,   /* refuse unless the set has the lock */
};

enum { FLUSH_REFUSED = -1 };

struct flush_step {
    enum flush_phase phase;
    int64_t db; /* negative: all */
    uint64_t id, set;
    int64_t floor; /* a stamp's bits, from the reply to LOCK */
    struct bytes others;
    bool is_sparse; /* empty slots need no floor: scatter/flush_survey.h */
};

static inline bool
flush_is_step(const struct cmd_call *call)
{
    return UNLIKELY(call->spec->route == CMD_ROUTE_PEER_FLUSH) &&
           call->arg_count == 2;
}

void flush_step_add(struct parts *parts, const struct flush_step *step);
WARN_UNUSED bool flush_step_read(struct bytes encoded, struct flush_step *step);
/* Return true for a step that ends a lock. Nothing may delay or refuse it. */
bool flush_step_unlocks(const struct cmd_call *call);
/* Return false if a full disk must not refuse the step. A transaction that only
 * reads needs its lock too. */
bool flush_step_adds_data(const struct cmd_call *call);
/* Return the id in a step, or 0 for any other call. */
uint64_t flush_step_id(const struct cmd_call *call);

/* ---- With the sets' lock ---- */

/* Return the set's lock, or NULL. */
static inline const struct ledger_record *
flush_lock_of(const struct local_set *local)
{
    return ledger_holder(&local->ledger, FLUSH_LOCK_HASH);
}

/* The same, but NULL while the set has no quorum and so cannot end it. */
static inline const struct ledger_record *
flush_live_lock_of(const struct local_set *local)
{
    const struct ledger_record *lock = flush_lock_of(local);

    return lock != NULL && rset_outage(local->log).acting == RSET_NO_OWNER
               ? lock
               : NULL;
}

/* Return true if a commit or flush with this id is inside the set's lock. */
static inline bool
flush_lock_admits(const struct local_set *local, uint64_t id)
{
    return lock_id_is_inner(id) &&
           ledger_find(&local->ledger, lock_id_of(id)) != NULL;
}

/* Return true if the record is a lock, or that of a flush inside one. */
static inline bool
flush_is_record(const struct ledger_record *record)
{
    return record->note.kind == LEDGER_PREPARE && record->note.head.size == 0;
}

/* Return false if the call may run despite the lock: it uses other databases.
 */
bool flush_lock_delays(const struct ledger_record *lock,
                       const struct cmd_call *call);

/* Return true while the lock's coordinator can be expected to end it. */
bool flush_lock_is_awaited(const struct coord *coord,
                           const struct local_set *local,
                           const struct ledger_record *lock);
/* A transaction renews its lock until then, or gives it up. */
void flush_lock_renew(struct sets *sets, uint64_t id, int64_t until_ms);

/* Run a step in exec->local and reply. Fill coord->ordered.changes and
 * the ledger's notes. */
void flush_step_execute(struct execution *exec, struct cmd_call *call,
                        struct buf *notes);
/* Return the step that ends an abandoned lock, given the deciding set's answer
 * to ASK, or NULL to ask again. */
struct parts *flush_step_recover(const struct coord *coord,
                                 const struct local_set *local,
                                 struct ledger_record *lock,
                                 struct bytes answer);

#endif
