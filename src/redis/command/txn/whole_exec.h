/*
 * whole_exec.h - run the commands of an EXEC without scripts, all or none.
 *
 * Nothing can be evicted meanwhile, so effects.h and expansion.h limit how far
 * it may take the store past maxmemory. Stopping there needs an undo log, which
 * would slow every transaction. So only one that may reach those limits keeps
 * such a log. Any other is exempt from them, and runs to its end as in Redis.
 * A flush cannot be undone, so the log starts again after one.
 */
#ifndef REDIS_COMMAND_TXN_WHOLE_EXEC_H
#define REDIS_COMMAND_TXN_WHOLE_EXEC_H

#include "redis/command/txn/savepoint.h"

/* Return true for a command that may add far more data than its arguments have,
 * such as COPY, SUNIONSTORE or SETBIT. It errs on that side. The first letter
 * stands for the group bloom, whose BF.RESERVE is called fast. */
static inline bool
whole_exec_is_multiplier(const struct cmd_spec *spec)
{
    return (spec->flags & CMD_DENYOOM) && spec->classify == NULL &&
           (!(spec->flags & CMD_FAST) || UNLIKELY(spec->group[0] == 'b'));
}

/* Return true if a transaction that writes may reach a limit. The call has all
 * its keys, and their slots are locked. */
bool whole_exec_needs_undo(const struct cmd_call *call, uint32_t multipliers);

struct whole_exec {
    bool can_undo, has_flushed;
    size_t reply_start;
    uint32_t errors;
    struct savepoint point;
};

/* Call it before the reply begins. */
void whole_exec_begin(struct whole_exec *exec, const struct cmd_call *call,
                      bool can_undo);
void whole_exec_run_saved(struct whole_exec *exec, struct cmd_call *inner);
/* Return false if the log was undone. The call's reply is then OOM. */
bool whole_exec_end(struct whole_exec *exec, struct cmd_call *call);

static inline void
whole_exec_run(struct whole_exec *exec, struct cmd_call *inner)
{
    if (UNLIKELY(exec->can_undo)) {
        whole_exec_run_saved(exec, inner);
    } else {
        cmd_run_locked(inner);
    }
}

#endif
