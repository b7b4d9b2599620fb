/*
 * call_stats.h - statistics, slow log and MONITOR for a finished command.
 */
#ifndef COMMAND_CALL_STATS_H
#define COMMAND_CALL_STATS_H

#include "base/ticks.h"
#include "command/command.h"

/* The slow paths of call_stats_note(). */
void call_stats_note_errors(struct cmd_call *call, struct cmd_stats *stats);
void call_stats_note_slow(struct cmd_call *call, uint64_t duration_us);
struct histogram *call_stats_new_histogram(struct cmd_stats *stats);

/* Count a command that has just run. It began at env->ticks. */
static inline void
call_stats_note(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    struct cmd_stats *stats = &env->stats[call->spec->index];
    uint64_t now = ticks_now(), elapsed = now - env->ticks;
    uint64_t elapsed_us = (uint64_t)((double)elapsed * env->limits.us_per_tick);

    env->ticks = now;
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
        call_stats_note_slow(call, elapsed_us);
    if (env->router == NULL) cmd_feed_monitors(call);
}

/* The same for a command of a transaction or script. */
static inline void
call_stats_note_nested(struct cmd_call *call)
{
    call_stats_note(call);
    call->reply->errors = 0;
}

#endif
