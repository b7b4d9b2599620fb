/*
 * flush_step.h - a primary's side of an atomic flush (scatter/atomic_flush.h).
 *
 *     kula.flush step
 *
 *     step   u8 enum flush_phase | varint database + 1 | u64 flush | u64 set |
 *            u64 floor | bytes others | [u8 1: sparse]
 *
 * The reply is FLUSH_REFUSED, or the flush's floor as an integer. A hold is a
 * prepare in the set's ledger that locks the database. Its command is the step.
 *
 * HOLD chooses the floor. So if the set loses its quorum and flushes much
 * later, it keeps the sloppy writes that it has accepted meanwhile.
 *
 * From level 13, a transaction can take a hold that never flushes, and whose
 * floor is 0 (txn/cross_hold.h). Its commits and flushes run inside that hold.
 */
#ifndef COORD_ONE_SET_FLUSH_STEP_H
#define COORD_ONE_SET_FLUSH_STEP_H

#include "cluster/replication/host/access.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"
#include "storage/txn/hold_id.h"

enum flush_phase {
    FLUSH_ALONE,   /* flush the ring's only set */
    FLUSH_HOLD,    /* `others` has the set that decides */
    FLUSH_DECIDE,  /* flush, and replace the hold by an outcome for `others` */
    FLUSH_FINISH,  /* flush, and end the hold */
    FLUSH_RELEASE, /* only end the hold */
    FLUSH_CHECK,   /* refuse unless the set has the hold */
};

enum { FLUSH_REFUSED = -1 };

struct flush_step {
    enum flush_phase phase;
    int64_t db; /* negative: all */
    uint64_t id, set;
    int64_t floor; /* a stamp's bits, from the reply to HOLD */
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
/* Return true for a step that ends a hold. Nothing may delay or refuse it. */
bool flush_step_ends_hold(const struct cmd_call *call);
/* Return false if a full disk must not refuse the step. A transaction that only
 * reads needs its hold too. */
bool flush_step_adds_data(const struct cmd_call *call);
/* Return the id in a step, or 0 for any other call. */
uint64_t flush_step_id(const struct cmd_call *call);

/* ---- With the sets' lock ---- */

/* Return the set's hold, or NULL. */
static inline const struct ledger_record *
flush_hold_of(const struct local_set *local)
{
    return ledger_holder(&local->ledger, FLUSH_LOCK_HASH);
}

/* The same, but NULL while the set has no quorum and so cannot end it. */
static inline const struct ledger_record *
flush_live_hold_of(const struct local_set *local)
{
    const struct ledger_record *hold = flush_hold_of(local);

    return hold != NULL && rset_outage(local->log).acting == RSET_NO_OWNER
               ? hold
               : NULL;
}

/* Return true if a commit or flush with this id is inside the set's hold. */
static inline bool
flush_hold_admits(const struct local_set *local, uint64_t id)
{
    return hold_id_is_inner(id) &&
           ledger_find(&local->ledger, hold_id_of(id)) != NULL;
}

/* Return true if the record is a hold, or that of a flush inside one. */
static inline bool
flush_is_record(const struct ledger_record *record)
{
    return record->note.kind == LEDGER_PREPARE && record->note.head.size == 0;
}

/* Return false if the call may run despite the hold: it uses other databases.
 */
bool flush_hold_delays(const struct ledger_record *hold,
                       const struct cmd_call *call);

/* Return true while the hold's coordinator can be expected to end it. */
bool flush_hold_is_awaited(const struct coord *coord,
                           const struct local_set *local,
                           const struct ledger_record *hold);
/* A transaction renews its hold until then, or gives it up. */
void flush_hold_renew(struct sets *sets, uint64_t id, int64_t until_ms);

/* Run a step in exec->local and reply. Fill coord->ordered.changes and
 * the ledger's notes. */
void flush_step_execute(struct execution *exec, struct cmd_call *call,
                        struct buf *notes);
/* Return the step that ends an abandoned hold, given the deciding set's answer
 * to ASK, or NULL to ask again. */
struct parts *flush_step_recover(const struct coord *coord,
                                 const struct local_set *local,
                                 struct ledger_record *hold,
                                 struct bytes answer);

#endif
