/*
 * phases.h - a primary's side of two-phase commit (txn/README).
 *
 * Each phase is an ordinary write, so it runs once and is answered when its
 * entry has committed. The sets' lock must be held.
 */
#ifndef COORD_TXN_PHASES_H
#define COORD_TXN_PHASES_H

#include "coord/state.h"
#include "storage/txn/branch_format.h"

static inline enum branch_phase
phase_of(const struct cmd_call *call)
{
    return UNLIKELY(call->spec->route == CMD_ROUTE_COMMIT)
               ? branch_phase_of(call->args[1])
               : PHASE_NONE;
}

/* Return true for PREPARE and DECIDE of a short commit. */
static inline bool
phases_needs_keys(const struct cmd_call *call)
{
    enum branch_phase phase = phase_of(call);

    return (phase == PHASE_PREPARE || phase == PHASE_DECIDE) &&
           branch_is_short(call->args[1]);
}

/* Check memory and the log for such a call, without the sets' lock. Return
 * false if it has its reply. */
bool phases_check_node(struct cmd_call *call);
/* Before the call executes in exec->local. Return false if it has its
 * reply, and is not to execute. */
bool phases_admit(struct execution *exec, struct cmd_call *call);
/* Write the note that goes with that reply, if any. */
void phases_note(struct execution *exec, const struct cmd_call *call,
                 struct bytes reply, struct buf *out);
/* The same two for a batch. It skips each phase that would be refused. */
bool phases_screen_batch(struct execution *exec, struct cmd_call *call);
void phases_note_batch(struct execution *exec, const struct cmd_call *call,
                       struct bytes reply, struct buf *out);
/* Return true if a flush or a lock on all keys must wait for prepares, or for
 * the commands that the last such lock has kept out. New prepares are refused
 * then. `id` is that of its step. */
bool phases_delay_flush(const struct coord *coord, struct op *op,
                        struct local_set *local, uint64_t id);

/* Return true if the execution's located batch has the phases of commits. */
static inline bool
phases_are_batched(const struct execution *exec)
{
    return op_is_batch(exec->op) &&
           cmd_batch_has_phases(exec->coord->env->batch);
}

#endif
