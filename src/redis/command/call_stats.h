/*
 * call_stats.h - statistics, slow log and MONITOR for a finished command.
 */
#ifndef REDIS_COMMAND_CALL_STATS_H
#define REDIS_COMMAND_CALL_STATS_H

#include "base/ticks.h"
#include "redis/command/command.h"

/* The slow paths of call_stats_note(). */
void call_stats_note_errors(struct cmd_call *call, struct cmd_stats *stats);
void call_stats_note_slow(struct cmd_call *call, uint64_t ticks);
struct histogram *call_stats_new_histogram(struct cmd_stats *stats);
/* For a command with a size of at least limits.large_bytes. A size that the
 * caller does not know is 0. */
void call_stats_note_large(const struct cmd_call *call, uint64_t request_bytes,
                           uint64_t reply_bytes);

static inline void
call_stats_add(struct cmd_call *call, uint64_t elapsed)
{
    struct cmd_env *env = call->env;
    struct cmd_stats *stats = &env->stats[call->spec->index];
    uint64_t elapsed_us = (uint64_t)((double)elapsed * env->limits.us_per_tick);

    /* CONFIG SET may have changed a limit, which then counts for it, too */
    if (UNLIKELY(call->spec->flags & CMD_ADMIN)) cmd_env_refresh(env);
    metric_add(&stats->calls, 1);
    metric_add(&stats->ticks, elapsed);
    metric_add(&env->metrics.commands_processed, 1);
    if (LIKELY(env->limits.tracks_latency)) {
        struct histogram *latency = stats->latency;

        if (UNLIKELY(latency == NULL))
            latency = call_stats_new_histogram(stats);
        histogram_add(latency, elapsed_us);
    }
    if (UNLIKELY(call->reply->errors > 0)) call_stats_note_errors(call, stats);
    if (UNLIKELY(elapsed_us >= env->limits.slow_us))
        call_stats_note_slow(call, elapsed);
    if (env->router == NULL) cmd_tell_monitors(call);
}

/* Return the ticks since env->ticks, and start the next interval. */
static inline uint64_t
call_stats_lap(struct cmd_env *env)
{
    uint64_t began = env->ticks;

    env->ticks = ticks_now();
    return env->ticks - began;
}

enum { CALL_STATS_UNITS_PER_US = 10 };

/* Convert ticks to the unit in which nodes tell each other a command's time. */
static inline uint32_t
call_stats_units(const struct cmd_env *env, uint64_t ticks)
{
    return (uint32_t)min_u64(
        (uint64_t)((double)ticks * env->limits.us_per_tick *
                   CALL_STATS_UNITS_PER_US),
        UINT32_MAX);
}

static inline uint64_t
call_stats_ticks(uint32_t units)
{
    return (uint64_t)(units * ticks_per_us / CALL_STATS_UNITS_PER_US);
}

/* Count a command that has just run. It began at env->ticks. */
static inline void
call_stats_note(struct cmd_call *call)
{
    call_stats_add(call, call_stats_lap(call->env));
}

/* Return true if the node that the client asked counts the command, once it has
 * the reply: coord/op_stats.h. It does not know a script's commands. */
static inline bool
call_stats_is_deferred(const struct cmd_call *call)
{
    return (call->client->flags & CLIENT_PROXY) && !call->is_in_script &&
           call->env->router != NULL;
}

/* The same for a command of a transaction or script. */
static inline void
call_stats_note_nested(struct cmd_call *call)
{
    if (!call_stats_is_deferred(call)) call_stats_note(call);
    call->reply->errors = 0;
}

#endif
