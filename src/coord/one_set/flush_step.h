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
 */
#ifndef COORD_ONE_SET_FLUSH_STEP_H
#define COORD_ONE_SET_FLUSH_STEP_H

#include "cluster/replication/host/access.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"

enum flush_phase {
    FLUSH_ALONE,   /* flush the ring's only set */
    FLUSH_HOLD,    /* `others` has the set that decides */
    FLUSH_DECIDE,  /* flush, and replace the hold by an outcome for `others` */
    FLUSH_FINISH,  /* flush, and end the hold */
    FLUSH_RELEASE, /* only end the hold */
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

/* Return false if the call may run despite the hold: it uses other databases.
 */
bool flush_hold_delays(const struct ledger_record *hold,
                       const struct cmd_call *call);

/* Return the hold's age, including the time before this copy loaded it. */
int64_t flush_hold_age_ms(const struct coord *coord,
                          const struct ledger_record *hold);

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
