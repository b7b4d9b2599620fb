/*
 * FLUSHALL and FLUSHDB of a node that is alone. The keys vanish at once, and
 * are freed over several turns. Without ASYNC, the reply waits for that. (In a
 * ring: coord/scatter/flush_all.c.)
 */
#include "node/inside.h"

#include "base/memory.h"
#include "redis/command/notify.h"
#include "storage/persist/journal.h"
#include "storage/store/reclaim.h"

struct flush {
    struct flush *next;
    struct session *session; /* NULL: it has left */
    int32_t db;
    uint32_t slot; /* those below are done */
};

/* As in Redis, save rules follow FLUSHALL with a save at once. */
static void
note_end(const struct cmd_env *env, int32_t db)
{
    if (db < 0) atomic_store(&env->shared->log_facts.was_flushed, true);
}

/* One frame in the log, so that a crash keeps all of the flush or none. */
static void
flush_now(struct cmd_call *call, int32_t db)
{
    struct cmd_env *env = call->env;

    env->slot_count = store_begin_flush(call->store, db, env->slots);
    journal_group_begin(call->store, env->slots, env->slot_count);
    store_finish_flush(call->store, db, env->slots, env->slot_count,
                       call->wall_ms);
    cmd_slots_unlock(call);
    notify_flush(call);
}

void
host_flush(struct cmd_call *call, int32_t db)
{
    struct worker *worker = worker_of_call(call);
    struct flush *flush;
    uint32_t slot = 0;

    flush_now(call, db);
    if ((call->arg_count == 2 && cmd_arg_is(call, 1, "async")) ||
        store_reclaim_from(call->store, &slot)) {
        note_end(call->env, db);
        reply_ok(call->reply);
        return;
    }
    flush = mem_must(sizeof(*flush));
    *flush = (struct flush){.next = worker->flushes,
                            .session = session_of_call(call),
                            .db = db,
                            .slot = slot};
    worker->flushes = flush;
    call->client->flags |= CLIENT_WAITING;
}

void
flush_forget(struct worker *worker, const struct session *session)
{
    struct flush *flush;

    for (flush = worker->flushes; flush != NULL; flush = flush->next) {
        if (flush->session == session) flush->session = NULL;
    }
}

/* Nobody waits for this, in a ring or alone. So a worker that has other work
 * takes only one step in a millisecond. */
static void
reclaim_in_background(struct worker *worker)
{
    const struct cmd_env *env = worker->env;

    worker->was_busy |= worker->has_event;
    if (env->now_ms < worker->reclaim_ms) return;
    (void)store_reclaim(env->shared->store);
    worker->reclaim_ms = env->now_ms + worker->was_busy;
    worker->was_busy = false;
}

void
flush_turn_end(struct worker *worker)
{
    const struct cmd_env *env = worker->env;
    struct flush *flush = worker->flushes;

    if (flush == NULL) {
        reclaim_in_background(worker);
        return;
    }
    if (!store_reclaim_from(env->shared->store, &flush->slot)) return;
    worker->flushes = flush->next;
    note_end(env, flush->db);
    if (flush->session != NULL) {
        session_finish(flush->session, worker->env, BYTES_LIT("+OK\r\n"));
        flush->session->is_unsynced = true;
        worker_wake(worker, flush->session);
    }
    mem_free(flush);
}

void
flush_end(struct worker *worker)
{
    while (worker->flushes != NULL) {
        struct flush *flush = worker->flushes;

        worker->flushes = flush->next;
        mem_free(flush);
    }
}
