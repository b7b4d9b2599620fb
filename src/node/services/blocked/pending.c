#include "node/services/blocked/pending.h"

#include "base/hash.h"
#include "base/memory.h"
#include "coord/queue/disconnect.h"
#include "node/services/blocked/wakeups.h"
#include "redis/command/call_stats.h"
#include "redis/command/data.h"
#include "redis/resp/quorum_error.h"

bool
pending_is_retry(const struct blocked *blocked)
{
    return (blocked->session->client.flags & CLIENT_BLOCKED) != 0;
}

struct waiter_id
pending_id_of(const struct worker *worker, uint64_t serial)
{
    return (struct waiter_id){serial, mail_own_node(worker),
                              (uint8_t)worker_index(worker)};
}

/* The reply of one attempt would not tell which mention an entry is for. */
static bool
is_repeated(const struct cmd_call *call, uint32_t key)
{
    for (uint32_t gap = 1; gap <= key && gap < LISTINGS_GROUP_MAX; gap++) {
        if (call->keys[key - gap].hash == call->keys[key].hash) return true;
    }
    return false;
}

struct blocked *
pending_new(struct cmd_call *call, uint64_t serial)
{
    size_t size =
        sizeof(struct blocked) + call->key_count * sizeof(struct listing);
    struct blocked *blocked = mem_try(size);

    if (blocked != NULL) memset(blocked, 0, size);
    if (blocked == NULL || !saved_call_init(&blocked->command, call)) {
        mem_free(blocked);
        data_no_memory(call);
        return NULL;
    }
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (call->keys[i].hash == session_of_call(call)->backlog_hash)
            blocked->likely = i;
        blocked->listings[i].slot = (uint16_t)call->keys[i].slot;
        blocked->listings[i].starts_attempt = blocked->command.has_ids &&
                                              call->env->router != NULL &&
                                              is_repeated(call, i);
    }
    blocked->worker = worker_of_call(call);
    blocked->session = session_of_call(call);
    blocked->serial = serial;
    blocked->session->blocked = blocked;
    call->client->flags |= CLIENT_WAITING;
    if (blocked_clients(blocked->worker)->by_serial.count == 0)
        blocked_clients(blocked->worker)->oldest_serial = serial;
    hash_index_add(&blocked_clients(blocked->worker)->by_serial,
                   &blocked->by_serial, hash_mix(serial, 0));
    return blocked;
}

void
pending_unlist(struct blocked *blocked, uint32_t key)
{
    const struct saved_call *command = &blocked->command;

    if (!blocked->listings[key].is_listed) return;
    wakeups_cancel(blocked->worker, blocked->listings[key].node,
                   blocked->serial, blocked->session->client.db,
                   command->args[command->first_key + key]);
}

struct cmd_call
pending_call_of(const struct blocked *blocked)
{
    return (struct cmd_call){.env = worker_env(blocked->worker),
                             .client = &blocked->session->client,
                             .spec = blocked->command.spec,
                             .args = blocked->command.args,
                             .arg_count = blocked->command.arg_count,
                             .wall_ms = worker_env(blocked->worker)->wall_ms};
}

/* As on a single node, a command is charged what it does before it blocks. */
static void
count_once(struct blocked *blocked)
{
    struct cmd_call call = pending_call_of(blocked);

    if (!blocked->is_uncounted) return;
    blocked->is_uncounted = false;
    call.reply = &(struct reply){0};
    call_stats_add(&call, call.client->attempt_ticks);
}

void
pending_free(struct blocked *blocked)
{
    struct worker *worker = blocked->worker;
    struct client *client = &blocked->session->client;
    uint32_t i;

    count_once(blocked);
    for (i = 0; i < blocked->command.key_count; i++)
        pending_unlist(blocked, i);
    if (pending_is_retry(blocked))
        metric_add(&worker_env(worker)->metrics.clients_blocked, (uint64_t)-1);
    client->flags &=
        ~(uint32_t)(CLIENT_WAITING | CLIENT_BLOCKED | CLIENT_REPLY_SKIPPED);
    blocked->session->blocked = NULL;
    timer_heap_cancel(&blocked_clients(worker)->timers, &blocked->timer);
    hash_index_remove(&blocked_clients(worker)->by_serial, &blocked->by_serial);
    saved_call_deinit(&blocked->command);
    stream_replies_deinit(&blocked->gathered);
    buf_deinit(&blocked->verdict);
    mem_free(blocked);
}

void
pending_finish(struct blocked *blocked, struct reply *reply, size_t start)
{
    struct session *session = blocked->session;
    struct cmd_env *env = worker_env(blocked->worker);
    struct bytes text = buf_rest(&reply->out, start);

    if (text.size > 0 && text.data[0] == '-') {
        metric_add(&env->stats[blocked->command.spec->index].failed, 1);
        metric_add(&env->metrics.error_replies, 1);
        error_stats_note(&env->errors, text);
    }
    if (UNLIKELY(text.size >= env->limits.large_bytes)) {
        struct cmd_call call = pending_call_of(blocked);

        call_stats_note_large(&call, 0, text.size);
    }
    if (session->client.flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIPPED))
        reply->out.used = start;
    session->out_largest = max_u64(session->out_largest, text.size);
    session->client.last_ms = env->now_ms;
    session->wants_more = session->is_stalled;
    /* Queue workers reconnect after a lost connection, but exit on an error. */
    if (reply_is_quorum_error(buf_rest(&reply->out, start)) &&
        disconnect_ends_blocking(worker_coord(blocked->worker),
                                 &session->client, text)) {
        reply->out.used = start;
        session->client.flags |= CLIENT_CLOSE;
        session->is_closing = true;
        session->wants_more = false;
    }
    pending_free(blocked);
}

bool
pending_is_over(const struct blocked *blocked)
{
    return pending_is_retry(blocked) &&
           (blocked->ending != END_NONE ||
            worker_env(blocked->worker)->now_ms >= blocked->deadline_ms);
}

void
pending_finish_empty(struct blocked *blocked, struct reply *reply)
{
    size_t start = reply->out.used;

    if (blocked->ending == END_ERROR) {
        reply_error(reply, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    } else {
        reply_null_array(reply);
    }
    pending_finish(blocked, reply, start);
}

void
pending_set_timer(struct blocked *blocked, int64_t due_ms)
{
    timer_heap_set(&blocked_clients(blocked->worker)->timers, &blocked->timer,
                   due_ms < blocked->deadline_ms ? due_ms
                                                 : blocked->deadline_ms);
}

void
pending_park(struct blocked *blocked, int64_t delay_ms)
{
    struct cmd_env *env = worker_env(blocked->worker);

    count_once(blocked);
    if (!pending_is_retry(blocked))
        metric_add(&env->metrics.clients_blocked, 1);
    blocked->session->client.flags |= CLIENT_BLOCKED;
    blocked->pass.step = PARKED;
    blocked->failed_bundles = 0;
    blocked->likely = 0;
    /* Timeouts are often whole seconds. A probe just before one is wasted. */
    if (delay_ms == PROBE_MS &&
        blocked->deadline_ms - env->now_ms <= PROBE_MS + SOON_MS)
        delay_ms += SOON_MS;
    pending_set_timer(blocked, env->now_ms + delay_ms);
}

bool
pending_is_paused(const struct blocked *blocked)
{
    const struct cmd_env *env = worker_env(blocked->worker);

    return pending_is_retry(blocked) &&
           atomic_load(&env->shared->pause_until_ms) > env->now_ms &&
           ((blocked->command.spec->flags & CMD_WRITE) ||
            !atomic_load(&env->shared->pause_only_writes));
}
