#include "node/storage/wait_sync.h"

#include "node/inside.h"
#include "node/storage/save.h"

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
