/*
 * parallel.h - execute a command beside other workers.
 *
 * A worker that blocked on the slot of a slow command would hold up all of its
 * clients. So a request that arrives during one waits for a busy slot as it
 * would for a locked key. It blocks for later commands, and so cannot starve.
 */
#ifndef COORD_ONE_SET_PARALLEL_H
#define COORD_ONE_SET_PARALLEL_H

#include "coord/txn/key_locks.h"

/* These two need the sets' lock. */

/* Return true if the set's commands need exclusive use for now. */
bool parallel_is_ruled_out(const struct local_set *local);
/* End it with execution_end(). */
void parallel_begin(struct execution *exec);

/* These run in the execution. */

bool parallel_check_ledger(struct execution *exec, const struct cmd_call *call);

/* As set_locks_allow(), but the op may pass holds. At a primary, the result
 * stays true while the slots are locked. */
static inline bool
parallel_is_unlocked(struct execution *exec, const struct cmd_call *call)
{
    return ledger_locks_nothing(&exec->sets->ledgers) ||
           parallel_check_ledger(exec, call);
}

/* Return true if a script can list the ring's keys from this copy. */
bool parallel_has_all_keys(const struct execution *exec);
/* The same for a script's undeclared key, which is the call's only one. If it
 * awaits provisional writes, only a cross-node transaction can wait. */
bool parallel_has_key(struct execution *exec, const struct cmd_call *one);

/* Return true if a slow command may have one of the slots. None is locked. */
bool parallel_must_wait(struct execution *exec, const struct cmd_call *call);
/* Both checks, for cmd_batch_screen(). */
bool parallel_may_run(void *self, const struct cmd_call *call);

#endif
