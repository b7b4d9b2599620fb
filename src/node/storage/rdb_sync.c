#include "node/storage/rdb_sync.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/renames.h"
#include "node/inside.h"
#include "node/storage/backup_relay.h"

enum {
    CHUNK_BYTES = 256 * 1024,
    NEWLINE_MS = 1000,
    STALL_MS = 60 * 1000, /* for a client that does not read */
};

struct rdb_sync {
    struct session *session;
    struct backup_child *child;
    bool is_psync;
    int64_t polled_ms, newline_ms;
    uint64_t left; /* bytes of the child's output; 0: it has not started */
    char chunk[CHUNK_BYTES];
};

/* ---- The transfer ---- */

void
rdb_sync_forget(struct worker *worker, const struct session *session)
{
    if (worker->rdb_sync->session != session) return;
    backup_relay_end(worker);
    worker->node->effects.backup->stop_child(worker->rdb_sync->child);
    mem_free(worker->rdb_sync);
    worker->rdb_sync = NULL;
    atomic_store(&worker->node->backup.has_child, false);
}

static void
push(struct worker *worker, struct bytes data)
{
    struct session *session = worker->rdb_sync->session;

    session->out_largest = 2 * (size_t)CHUNK_BYTES;
    session->client.last_ms = worker->env->now_ms;
    session_push(session, worker->env, data);
    inside_wake(worker, session);
}

/* Within the file, only the early end can tell the client of an error. */
static void
finish(struct worker *worker, struct bytes error)
{
    struct session *session = worker->rdb_sync->session;

    push(worker, worker->rdb_sync->left == 0 ? error : BYTES_LIT(""));
    session->client.flags |= CLIENT_CLOSE;
    session_finish(session, worker->env, BYTES_LIT(""));
    rdb_sync_forget(worker, session);
}

/* The child writes its first line at once. Return false if it is an error. */
static bool
begin_file(struct worker *worker, struct bytes output)
{
    const char *end = memchr(output.data, '\r', output.size);
    int64_t length;

    if (output.data[0] != '$' || end == NULL ||
        !number_parse_int(
            bytes_of(output.data + 1, (size_t)(end - output.data) - 1),
            &length))
        return false;
    if (worker->rdb_sync->is_psync) {
        push(worker, BYTES_LIT("+FULLRESYNC "));
        push(worker, bytes_str(worker->node->shared.facts.run_id));
        push(worker, BYTES_LIT(" 0\r\n"));
    }
    worker->rdb_sync->left =
        (uint64_t)length + (uint64_t)(end - output.data) + 2;
    return true;
}

static void
pass_output(struct worker *worker)
{
    struct rdb_sync *sync = worker->rdb_sync;
    struct buf chunk = {.data = sync->chunk, .room = CHUNK_BYTES};

    if (!worker->node->effects.backup->read_child(sync->child, BACKUP_OUTPUT,
                                                  &chunk)) {
        finish(worker,
               BYTES_LIT("-ERR no snapshot: kula-ctl ended unexpectedly\r\n"));
    } else if (chunk.used == 0) {
        if (sync->left > 0 || worker->env->now_ms < sync->newline_ms) return;
        sync->newline_ms = worker->env->now_ms + NEWLINE_MS;
        push(worker, BYTES_LIT("\n"));
    } else if (sync->left == 0 && !begin_file(worker, buf_bytes(&chunk))) {
        finish(worker, buf_bytes(&chunk));
    } else {
        push(worker, buf_bytes(&chunk));
        sync->left -= min_u64(sync->left, chunk.used);
        if (sync->left == 0) finish(worker, BYTES_LIT(""));
    }
}

void
rdb_sync_advance(struct worker *worker)
{
    struct rdb_sync *sync = worker->rdb_sync;
    struct client *client = &sync->session->client;

    if (sync->polled_ms == worker->env->now_ms) return;
    sync->polled_ms = worker->env->now_ms;
    if (sync->left == 0) backup_relay_advance(worker);
    if (node_is_stopping(worker->node)) {
        finish(worker,
               BYTES_LIT("-ERR no snapshot: this node is stopping\r\n"));
    } else if (client->out_used < CHUNK_BYTES) {
        pass_output(worker);
    } else if (worker->env->now_ms - client->last_ms > STALL_MS) {
        client->flags |= CLIENT_KILLED;
        inside_wake(worker, sync->session);
    }
}

/* ---- Commands ---- */

static void
start(struct cmd_call *call, bool is_psync)
{
    struct worker *worker = inside_worker(call);
    const struct node_effects *effects = &worker->node->effects;
    struct backup_child *child;
    struct rdb_sync *sync;
    int error;

    if (atomic_exchange(&worker->node->backup.has_child, true)) {
        reply_error(call->reply, BACKUP_BUSY);
        return;
    }
    error = effects->backup->start_child(effects->backup_self, &child);
    if (error != 0) {
        atomic_store(&worker->node->backup.has_child, false);
        reply_errorf(call->reply,
                     "ERR cannot run the kula-ctl beside kula-server: %s",
                     effects->backup->describe(error));
        return;
    }
    worker->rdb_sync = sync = mem_must_zero(sizeof(*sync));
    sync->session = inside_session(call);
    sync->child = child;
    sync->is_psync = is_psync;
    sync->newline_ms = call->env->now_ms + NEWLINE_MS;
    backup_relay_begin(worker, child);
    /* Unread input, such as REPLCONF ACK, would make the close a reset. */
    sync->session->is_draining = true;
    call->client->flags |= CLIENT_WAITING;
}

/* A replica would drop its own data, and then ask again and again. */
static void
run_sync(struct cmd_call *call, bool is_psync)
{
    const struct session *session = inside_session(call);
    struct bytes backup = BYTES_LIT("kula.backup");

    if (session->is_replica || (is_psync && !session->wants_rdb_only)) {
        reply_errorf(call->reply,
                     "ERR %s is not supported by this server, except to fetch "
                     "a snapshot as redis-cli --rdb does",
                     call->spec->name);
    } else if (call->client->flags &
               (CLIENT_MONITOR | CLIENT_SUBSCRIBED | CLIENT_TRACKING)) {
        reply_error(
            call->reply,
            "ERR a snapshot needs a connection that gets no other messages");
    } else if (!cmd_has_level(call->env->shared, FEATURE_LEVEL_5)) {
        reply_error(call->reply, CMD_LEVEL_ERROR);
    } else if (session->renames != NULL &&
               !renames_resolve(session->renames, &backup)) {
        reply_error(call->reply,
                    "ERR no snapshot: KULA.BACKUP is renamed or disabled");
    } else if (backup_admit(call)) {
        start(call, is_psync);
    }
}

static void
run_replconf(struct cmd_call *call)
{
    struct session *session = inside_session(call);

    if (call->arg_count % 2 == 0) {
        reply_error(call->reply, "ERR syntax error");
        return;
    }
    for (uint32_t at = 1; at < call->arg_count; at += 2) {
        if (cmd_arg_is(call, at, "rdb-only")) {
            session->wants_rdb_only = cmd_arg_is(call, at + 1, "1");
        } else if (cmd_arg_is(call, at, "capa")) {
            session->is_replica |= cmd_arg_is(call, at + 1, "psync2");
        } else if (!cmd_arg_is(call, at, "listening-port") &&
                   !cmd_arg_is(call, at, "ip-address") &&
                   !cmd_arg_is(call, at, "version")) {
            reply_error(call->reply, "ERR Unrecognized REPLCONF option");
            return;
        }
    }
    reply_ok(call->reply);
}

void
rdb_sync_command(struct cmd_call *call)
{
    if (call->is_in_exec || (call->client->flags & CLIENT_PROXY)) {
        reply_errorf(call->reply, "ERR %s is not supported by this server",
                     call->spec->name);
    } else if (strcmp(call->spec->name, "replconf") == 0) {
        run_replconf(call);
    } else {
        run_sync(call, strcmp(call->spec->name, "psync") == 0);
    }
}
