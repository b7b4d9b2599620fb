/*
 * clock.h - the time at which a command runs.
 *
 * The turn's time is too old after a slow command or a wait for a lock: a TTL
 * could be over when it is set. Reading the clock for every command is too
 * expensive, so it is read only when time may have passed.
 */
#ifndef REDIS_COMMAND_CLOCK_H
#define REDIS_COMMAND_CLOCK_H

#include "base/lock.h"
#include "redis/command/command.h"

/* Return the Unix time in milliseconds, which is at least the turn's. */
int64_t cmd_clock_read(struct cmd_env *env);

/* Call it once the command has its locks. The commands of a transaction or
 * script share one time. */
static inline void
cmd_clock_update(struct cmd_call *call)
{
    struct cmd_env *env = call->env;

    if (call->is_in_exec) return;
    if (UNLIKELY(env->ticks - env->clock_ticks > env->limits.clock_ticks ||
                 lock_has_slept))
        (void)cmd_clock_read(env);
    if (env->clock_us > env->wall_us && !call->has_time)
        call->wall_ms = (int64_t)(env->clock_us / 1000);
}

#endif
