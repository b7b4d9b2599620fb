/*
 * FLUSHALL and FLUSHDB of a node that is alone: some thousand keys in each
 * turn, and others are served in between. The client is answered at the end;
 * all is done even if it leaves. (In a ring: coord/scatter/flush_all.c.)
 */
#include "node/inside.h"

#include "base/memory.h"
#include "command/notify.h"
#include "pubsub/hub.h"

enum { TURN_KEYS = 10 * 1000 };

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

void
host_flush(struct cmd_call *call, int32_t db)
{
    struct worker *worker = inside_worker(call);
    struct flush *flush;
    uint32_t slot = 0;

    if (store_flush_some(call->store, db, &slot, TURN_KEYS, call->wall_ms)) {
        note_end(call->env, db);
        notify_flush(call);
        reply_ok(call->reply);
        return;
    }
    flush = mem_must(sizeof(*flush));
    *flush = (struct flush){.next = worker->flushes,
                            .session = inside_session(call),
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

void
flush_turn_end(struct worker *worker)
{
    const struct cmd_env *env = worker->env;
    struct flush *flush = worker->flushes;

    if (!store_flush_some(env->shared->store, flush->db, &flush->slot,
                          TURN_KEYS, env->wall_ms)) {
        return;
    }
    worker->flushes = flush->next;
    note_end(env, flush->db);
    hub_send_one(env->shared->hub, &(struct item){.type = ITEM_FLUSH});
    if (flush->session != NULL) {
        session_finish(flush->session, worker->env, BYTES_LIT("+OK\r\n"));
        flush->session->is_unsynced = true;
        inside_wake(worker, flush->session);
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
