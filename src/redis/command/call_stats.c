/*
 * The rare parts of counting a command. The common part is inline.
 */
#include "redis/command/call_stats.h"

#include "base/memory.h"
#include "redis/command/server/stats/latency.h"
#include "redis/command/server/stats/slowlog.h"

NOINLINE void
call_stats_note_errors(struct cmd_call *call, struct cmd_stats *stats)
{
    const struct reply *reply = call->reply;
    size_t at = reply->last_error;

    metric_add(&stats->failed, 1);
    metric_add(&call->env->metrics.error_replies, reply->errors);
    if (at < reply->out.used) {
        error_stats_note(&call->env->errors,
                         bytes_of(reply->out.data + at, reply->out.used - at));
    }
    call->reply->errors = 0;
}

NOINLINE struct histogram *
call_stats_new_histogram(struct cmd_stats *stats)
{
    stats->latency = mem_must_zero(sizeof(*stats->latency));
    return stats->latency;
}

NOINLINE void
call_stats_note_slow(struct cmd_call *call, uint64_t ticks)
{
    double us = (double)ticks * call->env->limits.us_per_tick;

    slowlog_note(call, (uint64_t)us);
    latency_note_call(call, (uint64_t)us);
    if (call->env->limits.measures_usage)
        usage_note(call, USAGE_CPU_NS, (uint64_t)(us * 1000));
}

NOINLINE void
call_stats_note_large(const struct cmd_call *call, uint64_t request_bytes,
                      uint64_t reply_bytes)
{
    slowlog_note_large(call, request_bytes, reply_bytes);
    if (!call->env->limits.measures_usage) return;
    usage_note(call, USAGE_BYTES_IN, request_bytes);
    usage_note(call, USAGE_BYTES_OUT, reply_bytes);
}

bool
cmd_is_monitored(const struct cmd_call *call)
{
    if ((call->client->flags & CLIENT_PROXY) && call->env->router != NULL)
        return (call->client->flags & CLIENT_MONITORED) != 0;
    return atomic_load_explicit(&call->env->shared->monitor_count,
                                memory_order_relaxed) > 0;
}

/* A script is shown before its commands: in a ring by the router, otherwise by
 * cmd_tell_script(). */
void
cmd_tell_monitors(struct cmd_call *call)
{
    uint32_t flags = call->spec->flags;

    if (UNLIKELY(cmd_is_monitored(call)) &&
        (flags & CMD_NESTS ? call->env->router != NULL
                           : !(flags & (CMD_SKIP_MONITOR | CMD_ADMIN))))
        call->env->shared->host->tell_monitors(call);
}

void
cmd_tell_script(struct cmd_call *call)
{
    if (UNLIKELY(cmd_is_monitored(call)) && call->env->router == NULL &&
        (call->spec->flags & CMD_NESTS))
        call->env->shared->host->tell_monitors(call);
}
