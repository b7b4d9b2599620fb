/*
 * parallel.h - execute coord->op in coord->ordered.local beside other workers.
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
void parallel_begin(struct coord *coord);

/* These run in the execution. */

bool parallel_check_ledger(const struct coord *coord,
                           const struct cmd_call *call);

/* As set_locks_allow(). At a primary, it holds while the slots are locked. */
static inline bool
parallel_is_unlocked(const struct coord *coord, const struct cmd_call *call)
{
    return LIKELY(coord->ordered.sets->ledgers.prepares == 0) ||
           parallel_check_ledger(coord, call);
}

/* Return true if a slow command may have one of the slots. None is locked. */
bool parallel_must_wait(struct coord *coord, const struct cmd_call *call);
/* Both checks, for cmd_batch_screen(). */
bool parallel_may_run(void *coord, const struct cmd_call *call);

#endif
