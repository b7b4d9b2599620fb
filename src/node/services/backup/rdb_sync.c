#include "node/services/backup/rdb_sync.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/renames.h"
#include "node/services/backup/backup_relay.h"
#include "node/services/service/api.h"
#include "storage/rdb/format.h"

enum {
    CHUNK_BYTES = 256 * 1024,
    NEWLINE_MS = 1000,
    STALL_MS = 60 * 1000, /* for a client that does not read */
    QUEUE_MAX = 64,       /* of one worker */
};

/* Bits of session.replconf. */
enum {
    REPLCONF_RDB_ONLY = 1,
    REPLCONF_PSYNC2 = 2,
    REPLCONF_EOF = 4,
    REPLCONF_FUNCTIONS = 8,
};

struct rdb_sync {
    struct rdb_sync *next;
    struct session *session;
    struct backup_child *child; /* NULL: it waits for its turn */
    struct buf chunk;
    bool is_psync;
    int64_t polled_ms, newline_ms;
    uint64_t left;                 /* bytes of the file; 0: not started */
    char mark[RDB_MARK_BYTES + 1]; /* follows the file; may be empty */
};

struct sync_queue {
    struct rdb_sync *first;
};

static struct sync_queue *
queue_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_RDB_SYNC);
}

/* Set while any worker serves a SYNC. */
static atomic_bool *
has_child(const struct worker *worker)
{
    return node_state(worker_node(worker), SERVICE_RDB_SYNC);
}

/* ---- The transfer ---- */

void
rdb_sync_forget(struct worker *worker, const struct session *session)
{
    struct rdb_sync **link = &queue_of(worker)->first, *sync;

    while ((sync = *link) != NULL && sync->session != session)
        link = &sync->next;
    if (sync == NULL) return;
    *link = sync->next;
    if (sync->child != NULL) {
        backup_relay_end(worker);
        node_effects(worker_node(worker))->backup->stop_child(sync->child);
        atomic_store(has_child(worker), false);
    }
    buf_deinit(&sync->chunk);
    mem_free(sync);
}

static void
push_to(struct worker *worker, struct session *session, struct bytes data)
{
    session->out_largest = 2 * (size_t)CHUNK_BYTES;
    session->client.last_ms = worker_env(worker)->now_ms;
    session_push(session, worker_env(worker), data);
    worker_wake(worker, session);
}

static void
push(struct worker *worker, struct bytes data)
{
    push_to(worker, queue_of(worker)->first->session, data);
}

/* Within the file, only the early end can tell the client of an error. */
static void
finish(struct worker *worker, struct bytes last)
{
    struct session *session = queue_of(worker)->first->session;

    push(worker, queue_of(worker)->first->left == 0 ? last : BYTES_LIT(""));
    session->client.flags |= CLIENT_CLOSE;
    session_finish(session, worker_env(worker), BYTES_LIT(""));
    rdb_sync_forget(worker, session);
}

/* The mark is random, so that no value can contain it. */
static void
announce_mark(struct worker *worker)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    char *mark = queue_of(worker)->first->mark;

    effects->random(effects->self, mark, RDB_MARK_BYTES);
    for (size_t i = 0; i < RDB_MARK_BYTES; i++)
        mark[i] = "0123456789abcdef"[mark[i] & 15];
    push(worker, BYTES_LIT("$EOF:"));
    push(worker, bytes_str(mark));
    push(worker, BYTES_LIT("\r\n"));
}

/* Consume the child's first line, which it writes at once. Return false if it
 * is an error. */
static bool
begin_file(struct worker *worker, struct bytes *output)
{
    struct rdb_sync *sync = queue_of(worker)->first;
    const char *end = memchr(output->data, '\n', output->size);
    size_t size = end != NULL ? (size_t)(end - output->data) + 1 : 0;
    int64_t length;

    if (output->data[0] != '$' || size < 3 ||
        !number_parse_int(bytes_of(output->data + 1, size - 3), &length))
        return false;
    if (sync->is_psync) {
        push(worker, BYTES_LIT("+FULLRESYNC "));
        push(worker, bytes_str(worker_shared(worker)->facts.run_id));
        push(worker, BYTES_LIT(" 0\r\n"));
    }
    if (sync->session->replconf & REPLCONF_EOF) {
        announce_mark(worker);
    } else {
        push(worker, bytes_of(output->data, size));
    }
    sync->left = (uint64_t)length;
    *output = bytes_of(output->data + size, output->size - size);
    return true;
}

static void
pass_output(struct worker *worker)
{
    struct rdb_sync *sync = queue_of(worker)->first;
    struct bytes output;

    sync->chunk.used = 0;
    if (!node_effects(worker_node(worker))
             ->backup->read_child(sync->child, BACKUP_OUTPUT, &sync->chunk)) {
        finish(worker,
               BYTES_LIT("-ERR no snapshot: kula-ctl ended unexpectedly\r\n"));
        return;
    }
    output = buf_bytes(&sync->chunk);
    if (output.size == 0) return;
    if (sync->left == 0 && !begin_file(worker, &output)) {
        finish(worker, output);
        return;
    }
    push(worker, output);
    sync->left -= min_u64(sync->left, output.size);
    if (sync->left == 0) finish(worker, bytes_str(sync->mark));
}

static void
try_start_child(struct worker *worker)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    struct rdb_sync *sync = queue_of(worker)->first;
    int error;

    if (atomic_exchange(has_child(worker), true)) return;
    error = effects->backup->start_child(
        effects->backup_self, sync->session->replconf & REPLCONF_FUNCTIONS,
        &sync->child);
    if (error == 0) {
        buf_must_reserve(&sync->chunk, CHUNK_BYTES);
        backup_relay_begin(worker, sync->child);
        return;
    }
    atomic_store(has_child(worker), false);
    buf_must_printf(&sync->chunk,
                    "-ERR cannot run the kula-ctl beside kula-server: %s\r\n",
                    effects->backup->describe(error));
    finish(worker, buf_bytes(&sync->chunk));
}

static void
send_newlines(struct worker *worker)
{
    for (struct rdb_sync *sync = queue_of(worker)->first; sync != NULL;
         sync = sync->next) {
        if (sync->left > 0 || worker_env(worker)->now_ms < sync->newline_ms ||
            sync->session->client.out_used > 0)
            continue;
        sync->newline_ms = worker_env(worker)->now_ms + NEWLINE_MS;
        push_to(worker, sync->session, BYTES_LIT("\n"));
    }
}

void
rdb_sync_advance(struct worker *worker)
{
    struct rdb_sync *sync = queue_of(worker)->first;
    struct client *client;

    if (LIKELY(sync == NULL) || sync->polled_ms == worker_env(worker)->now_ms)
        return;
    client = &sync->session->client;
    sync->polled_ms = worker_env(worker)->now_ms;
    if (sync->child != NULL && sync->left == 0) backup_relay_advance(worker);
    if (node_is_stopping(worker_node(worker))) {
        finish(worker,
               BYTES_LIT("-ERR no snapshot: this node is stopping\r\n"));
    } else if (sync->child == NULL) {
        try_start_child(worker);
    } else if (client->out_used < CHUNK_BYTES) {
        pass_output(worker);
    } else if (worker_env(worker)->now_ms - client->last_ms > STALL_MS) {
        client->flags |= CLIENT_KILLED;
        worker_wake(worker, sync->session);
    }
    send_newlines(worker);
}

/* ---- Commands ---- */

static void
enqueue(struct cmd_call *call, bool is_psync)
{
    struct rdb_sync **link = &queue_of(worker_of_call(call))->first, *sync;
    uint32_t count = 0;

    for (; *link != NULL; link = &(*link)->next)
        count++;
    if (count == QUEUE_MAX) {
        reply_error(call->reply, BACKUP_BUSY);
        return;
    }
    *link = sync = mem_must_zero(sizeof(*sync));
    sync->session = session_of_call(call);
    sync->is_psync = is_psync;
    sync->newline_ms = call->env->now_ms + NEWLINE_MS;
    /* Unread input, such as REPLCONF ACK, would make the close a reset. */
    sync->session->is_draining = true;
    call->client->flags |= CLIENT_WAITING;
}

/* A replica would drop its own data, and then ask again and again. */
static void
run_sync(struct cmd_call *call, bool is_psync)
{
    const struct session *session = session_of_call(call);
    struct bytes backup = BYTES_LIT("kula.backup");

    if ((session->replconf & REPLCONF_PSYNC2) ||
        (is_psync && !(session->replconf & REPLCONF_RDB_ONLY))) {
        reply_errorf(call->reply,
                     "ERR %s is not supported by this server, except to fetch "
                     "a snapshot as redis-cli --rdb does",
                     call->spec->name);
    } else if (call->client->flags &
               (CLIENT_MONITOR | CLIENT_SUBSCRIBED | CLIENT_TRACKING)) {
        reply_error(
            call->reply,
            "ERR a snapshot needs a connection that gets no other messages");
    } else if (session->renames != NULL &&
               !renames_resolve(session->renames, &backup)) {
        reply_error(call->reply,
                    "ERR no snapshot: KULA.BACKUP is renamed or disabled");
    } else if (backup_admit(call)) {
        enqueue(call, is_psync);
    }
}

static void
run_replconf(struct cmd_call *call)
{
    struct session *session = session_of_call(call);

    if (call->arg_count % 2 == 0) {
        reply_error(call->reply, "ERR syntax error");
        return;
    }
    for (uint32_t at = 1; at < call->arg_count; at += 2) {
        if (cmd_arg_is(call, at, "rdb-only")) {
            session->replconf &= (uint8_t)~REPLCONF_RDB_ONLY;
            if (cmd_arg_is(call, at + 1, "1"))
                session->replconf |= REPLCONF_RDB_ONLY;
        } else if (cmd_arg_is(call, at, "capa")) {
            if (cmd_arg_is(call, at + 1, "psync2"))
                session->replconf |= REPLCONF_PSYNC2;
            if (cmd_arg_is(call, at + 1, "eof"))
                session->replconf |= REPLCONF_EOF;
        } else if (cmd_arg_is(call, at, "rdb-filter-only") &&
                   cmd_arg_is(call, at + 1, "functions")) {
            session->replconf |= REPLCONF_FUNCTIONS;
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

/* Nothing wakes the worker for a child, so it polls. */
static int64_t
deadline_ms(const struct worker *worker)
{
    return queue_of(worker)->first != NULL ? worker_env(worker)->now_ms + 1
                                           : INT64_MAX;
}

const struct service rdb_sync_service = {
    .id = SERVICE_RDB_SYNC,
    .node_bytes = sizeof(atomic_bool),
    .worker_bytes = sizeof(struct sync_queue),
    .deadline_ms = deadline_ms,
};
