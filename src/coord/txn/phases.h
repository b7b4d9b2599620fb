/*
 * phases.h - a primary's side of two-phase commit (txn/README).
 *
 * Each phase is an ordinary write, so it runs once and is answered when its
 * entry has committed. The sets' lock must be held.
 */
#ifndef COORD_TXN_PHASES_H
#define COORD_TXN_PHASES_H

#include "command/txn/branch_format.h"
#include "coord/state.h"

static inline enum branch_phase
phase_of(const struct cmd_call *call)
{
    return UNLIKELY(call->spec->route == CMD_ROUTE_COMMIT)
               ? branch_phase_of(call->args[1])
               : PHASE_NONE;
}

/* Before the call executes in coord->ordered.local. Return false if it has its
 * reply, and is not to execute. */
bool phases_admit(struct coord *coord, struct cmd_call *call);
/* Write the note that goes with that reply, if any. */
void phases_note(const struct coord *coord, const struct cmd_call *call,
                 struct bytes reply, struct buf *out);
/* Return true if a flush must wait for prepares. New ones are refused then. */
bool phases_delay_flush(const struct coord *coord, struct local_set *local);

#endif
