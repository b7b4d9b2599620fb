#include "node/storage/wait_sync.h"

#include "coord/replies.h"
#include "node/inside.h"
#include "node/storage/save.h"
#include "storage/log/room.h"

#define UNKNOWN_POSITION UINT64_MAX

/* Return the log if it survives a restart, or NULL. */
static struct log *
lasting_log(const struct cmd_shared *shared)
{
    return settings_int(shared->settings, SETTING_APPENDONLY) != 0 &&
                   !atomic_load(&shared->log_facts.is_on_demand)
               ? atomic_load(&shared->log)
               : NULL;
}

/* While the log lacks older keys, no position covers the client's writes. */
static bool
is_synced(const struct cmd_shared *shared, struct session *session)
{
    struct log *log = lasting_log(shared);

    if (log == NULL || atomic_load(&shared->log_facts.is_partial)) {
        session->sync_position = UNKNOWN_POSITION;
        return false;
    }
    if (session->sync_position == UNKNOWN_POSITION) {
        if (log_has_missed(log)) return false;
        session->sync_position = log_position(log);
        if (session->sync_until_ms != 0) log_force_sync(log);
    }
    return log_synced(log) >= session->sync_position;
}

static struct bytes
reply_of(bool is_on_disk)
{
    return bytes_str(is_on_disk ? "*2\r\n:1\r\n:0\r\n" : "*2\r\n:0\r\n:0\r\n");
}

void
wait_sync_command(struct cmd_call *call, bool is_wanted, int64_t until_ms)
{
    struct worker *worker = worker_of_call(call);
    struct session *session = session_of_call(call);
    bool is_on_disk;

    /* coord/scatter/wait_synced.h passes it on if it cannot ask the owners. */
    if (save_is_in_ring(worker->node)) {
        reply_raw(call->reply, reply_of(false));
        return;
    }
    session->sync_position = UNKNOWN_POSITION;
    session->sync_until_ms = is_wanted ? until_ms : 0;
    if (is_wanted) atomic_store(&worker->sync_waits.has_any, true);
    is_on_disk = is_synced(call->env->shared, session);
    if (is_wanted && !is_on_disk) {
        call->client->flags |= CLIENT_WAITING;
        return;
    }
    session->sync_until_ms = 0;
    reply_array(call->reply, 2);
    reply_int(call->reply, is_on_disk);
    reply_int(call->reply, 0);
}

void
wait_sync_tick(struct worker *worker)
{
    const struct cmd_shared *shared = &worker->node->shared;
    struct session *session;
    bool has_any = false;

    if (!atomic_load(&worker->sync_waits.has_any)) return;
    for (session = worker->first; session != NULL; session = session->next) {
        bool is_on_disk;

        if (session->sync_until_ms == 0) continue;
        is_on_disk = is_synced(shared, session);
        if (!is_on_disk && worker->env->now_ms < session->sync_until_ms &&
            settings_int(shared->settings, SETTING_APPENDONLY) != 0) {
            has_any = true;
            continue;
        }
        session->sync_until_ms = 0;
        session_finish(session, worker->env, reply_of(is_on_disk));
        worker_wake(worker, session);
    }
    atomic_store(&worker->sync_waits.has_any, has_any);
}

void
wait_sync_turn(struct worker *worker)
{
    const struct log *log = lasting_log(&worker->node->shared);

    if (log == NULL || log_synced(log) == worker->sync_waits.synced_seen)
        return;
    worker->sync_waits.synced_seen = log_synced(log);
    wait_sync_tick(worker);
}

/* ---- appendfsync always ---- */

void
wait_sync_kick(struct worker *worker, struct log *log)
{
    const struct node_effects *effects = &worker->node->effects;

    if (log_wants_thread(log) && effects->log_kick != NULL)
        effects->log_kick(effects->self);
}

/* A kill would lose the missed frame and all behind it. In a ring, the replica
 * sets wait for that. */
void
wait_sync_note_missed(struct worker *worker, struct log *log)
{
    if (UNLIKELY(log_is_catching_up(log)) && worker->env->router == NULL &&
        lasting_log(&worker->node->shared) == log)
        worker->strict_log = log;
}

/*
 * With `appendfsync always` a reply leaves when all that was appended
 * before it was made is on disk, whoever wrote it, for it may show that. So a
 * session whose turn has ended with something unsynced is held: its replies
 * stay, and its next commands wait.
 *
 *     NONE --output--> WAITING --synced--> OVER --sent--> NONE, next commands
 */
static void
delay(struct worker *worker, struct session *session, uint64_t position)
{
    session->delay = DELAY_WAITING;
    session->delayed_until = position;
    session->delayed_next = NULL;
    session->delayed_prev = worker->delayed_end;
    if (worker->delayed_end != NULL)
        worker->delayed_end->delayed_next = session;
    if (worker->delayed_end == NULL) worker->delayed = session;
    worker->delayed_end = session;
    atomic_fetch_add(&worker->delayed_count, 1);
    log_ask_sync(worker->strict_log);
    if (worker->has_ended_turn) wait_sync_kick(worker, worker->strict_log);
}

bool
delay_output(struct worker *worker, struct session *session)
{
    struct log *log = worker->strict_log;
    bool is_fresh = worker->current == session && worker->reply.out.used > 0;
    bool has_any = is_fresh || session->out.used > session->out_at;
    uint64_t position;

    if (log == NULL || !has_any || (!is_fresh && !session->is_unsynced))
        return session->delay == DELAY_WAITING;
    session->is_unsynced = false;
    if (UNLIKELY(worker->has_lost_log) && log_has_lost(log)) return false;
    position = log_position(log);
    if (replies_may_send(worker->env, log, position))
        return session->delay == DELAY_WAITING;
    /* what came now may show more than what waits, or is just being sent */
    delay_forget(worker, session);
    delay(worker, session, position);
    /* the log's thread may have looked for who waits just before */
    if (!replies_may_send(worker->env, log, position)) return true;
    delay_forget(worker, session);
    return false;
}

void
delay_sent(struct session *session)
{
    if (session->delay == DELAY_OVER) session->delay = DELAY_NONE;
}

void
delay_release(struct worker *worker)
{
    struct log *log = worker->strict_log;

    while (worker->delayed != NULL &&
           (log == NULL || replies_may_send(worker->env, log,
                                            worker->delayed->delayed_until))) {
        struct session *session = worker->delayed;

        delay_forget(worker, session);
        worker_wake(worker, session);
    }
}
