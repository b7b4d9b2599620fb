/*
 * MONITOR: every command that was run, as one line for each monitor.
 *
 *     +1339518083.107412 [0 127.0.0.1:60866] "set" "k" "v\n"
 *
 * A monitor gets every line, or is closed. So wherever a line is dropped,
 * MONITOR_GAP goes on in its place. Two kinds can be lost unnoticed: the last
 * lines of a node that crashes, and the first of one that gets the subscription
 * late. Passwords are left out.
 */
#include "node/messages/monitor.h"

#include "base/err.h"
#include "base/memory.h"
#include "coord/coord.h"
#include "coord/script_monitor.h"
#include "node/inside.h"
#include "node/messages/monitor_gaps.h"
#include "node/messages/monitor_relay.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/ring/view.h"
#include "redis/command/server/stats/slowlog.h"
#include "redis/resp/count.h"
#include "session/footprint.h"

#include <inttypes.h>

enum { QUEUE_BYTES_MAX = 16 << 20 };

/* Lines that other workers have for one worker's monitors. One message
 * announces them all, so they cannot fill an inbox. */
struct queue {
    struct lock lock; /* a leaf */
    struct buf lines;
    bool has_gap;
};

static struct queue *
queue_of(const struct worker *worker, bool is_relayed)
{
    struct queue *queues = worker_state(worker, SERVICE_MONITOR);

    return &queues[is_relayed];
}

void
monitor_start(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct session *session = session_of_call(call);
    uint32_t count = atomic_load(&worker->monitor_count);

    session->client.flags |= CLIENT_MONITOR;
    atomic_fetch_add(&call->env->shared->monitor_count, 1);
    if (session->is_monitor) return; /* a RESET before it in the same turn */
    session->is_monitor = true;
    worker->monitors = mem_must_array(worker->monitors, (size_t)count + 1,
                                      sizeof(struct session *));
    worker->monitors[count] = session;
    atomic_store(&worker->monitor_count, count + 1);
}

void
monitor_drop(struct worker *worker, struct session *session)
{
    uint32_t last = atomic_load(&worker->monitor_count) - 1, i = 0;

    session->is_monitor = false;
    while (worker->monitors[i] != session)
        i++;
    worker->monitors[i] = worker->monitors[last];
    atomic_store(&worker->monitor_count, last);
}

/* The most that a line may be: every byte as \xff. */
static size_t
line_room(const struct cmd_call *call)
{
    size_t room = 256;
    uint32_t i;

    for (i = 0; i < call->arg_count; i++)
        room += 4 * call->args[i].size + 16;
    return room;
}

static void
add_quoted(struct buf *line, struct bytes text)
{
    size_t i;

    buf_must_add(line, "\"", 1);
    for (i = 0; i < text.size; i++) {
        unsigned char c = (unsigned char)text.data[i];

        switch (c) {
        case '\\':
        case '"': buf_must_printf(line, "\\%c", c); break;
        case '\n': buf_must_add(line, "\\n", 2); break;
        case '\r': buf_must_add(line, "\\r", 2); break;
        case '\t': buf_must_add(line, "\\t", 2); break;
        case '\a': buf_must_add(line, "\\a", 2); break;
        case '\b': buf_must_add(line, "\\b", 2); break;
        default:
            if (c >= ' ' && c <= '~') {
                buf_must_add(line, &text.data[i], 1);
            } else {
                buf_must_printf(line, "\\x%02x", c);
            }
        }
    }
    buf_must_add(line, "\"", 1);
}

static void
make_line(const struct cmd_call *call, struct buf *line)
{
    const struct client *client = call->client;
    uint64_t us = call->env->wall_us;
    uint32_t i;

    buf_must_printf(line, "+%" PRIu64 ".%06" PRIu64 " [%u ", us / 1000000,
                    us % 1000000, client->db);
    if (call->is_in_script) {
        buf_must_printf(line, "lua]");
    } else if (client->flags & CLIENT_UNIX) {
        size_t size = strlen(client->address);

        if (size > 2) size -= 2; /* without ":0" */
        buf_must_printf(line, "unix:%.*s]", (int)size, client->address);
    } else {
        buf_must_printf(line, "%s]", client->address);
    }
    for (i = 0; i < call->arg_count; i++) {
        buf_must_add(line, " ", 1);
        add_quoted(line, slowlog_is_secret(call, i) ? BYTES_LIT("(redacted)")
                                                    : call->args[i]);
    }
    buf_must_add(line, "\r\n", 2);
}

static void
push(struct worker *worker, struct bytes lines, bool is_relayed)
{
    uint32_t count = atomic_load(&worker->monitor_count), i;

    for (i = 0; i < count; i++) {
        struct session *session = worker->monitors[i];

        if (!(session->client.flags & CLIENT_MONITOR)) continue; /* RESET */
        if (is_relayed && !view_is_ring(worker->env->shared, &session->client))
            continue;
        if (session->client.flags & CLIENT_KILLED) continue;
        if (bytes_equal(lines, MONITOR_GAP)) {
            footprint_note_over_limit(session, worker->env);
            session->client.flags |= CLIENT_KILLED;
        } else if (session == worker->current) {
            /* behind the replies of its own turn */
            reply_raw(&worker->reply, lines);
        } else {
            session_push(session, worker->env, lines);
        }
        if (session != worker->current) worker_wake(worker, session);
    }
}

void
monitor_deliver(struct worker *worker, bool is_relayed)
{
    struct queue *queue = queue_of(worker, is_relayed);
    struct buf lines;
    bool has_gap;

    lock_take(&queue->lock);
    lines = queue->lines;
    has_gap = queue->has_gap;
    queue->lines = (struct buf){0};
    queue->has_gap = false;
    lock_drop(&queue->lock);
    push(worker, has_gap ? MONITOR_GAP : buf_bytes(&lines), is_relayed);
    buf_deinit(&lines);
}

/* Return true if the queue was empty. */
static bool
enqueue(struct queue *queue, struct bytes line)
{
    bool was_empty;

    lock_take(&queue->lock);
    was_empty = queue->lines.used == 0 && !queue->has_gap;
    if (queue->has_gap || bytes_equal(line, MONITOR_GAP) ||
        queue->lines.used > QUEUE_BYTES_MAX ||
        buf_add(&queue->lines, line.data, line.size) != ERR_OK)
        queue->has_gap = true;
    lock_drop(&queue->lock);
    return was_empty;
}

static void
show_here(struct worker *worker, struct bytes line, bool is_relayed)
{
    struct node *node = worker->node;

    for (uint32_t i = 0; i < node->worker_count; i++) {
        if (atomic_load(&node->workers[i].monitor_count) == 0) continue;
        if (i == worker->index) {
            push(worker, line, is_relayed);
        } else if (enqueue(queue_of(&node->workers[i], is_relayed), line)) {
            struct message *message = mem_must_zero(sizeof(*message));

            message->kind = MESSAGE_MONITOR;
            message->origin = worker->index;
            message->is_relayed = is_relayed;
            inside_post(worker, i, message);
        }
    }
}

/* ---- other nodes ---- */

bool
monitor_wants_ring(const struct worker *worker)
{
    for (uint32_t i = 0; i < atomic_load(&worker->monitor_count); i++) {
        if (view_is_ring(worker->env->shared, &worker->monitors[i]->client))
            return true;
    }
    return false;
}

static void
monitor_receive(struct worker *worker, const struct letter *letter)
{
    struct bytes line = letter->payload;

    if ((resp_count(line) == 1 && line.data[0] == '+') ||
        bytes_equal(line, MONITOR_GAP))
        show_here(worker, line, true);
}

/* ---- this node's commands ---- */

void
monitor_show(void *self, struct bytes line)
{
    struct worker *worker = self;

    show_here(worker, line, false);
    monitor_relay_send(worker, line);
}

void
monitor_command(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    uint32_t monitors = call->client->flags & CLIENT_MONITOR;
    struct buf line = {0};

    if (buf_reserve(&line, line_room(call)) == ERR_OK) {
        make_line(call, &line);
    } else {
        wire_put_raw(&line, MONITOR_GAP); /* a client chooses the size */
    }
    /* In a ring a command is shown before it runs. */
    if (call->spec->run == admin_reset) call->client->flags &= ~monitors;
    if (call->is_in_script && call->nest != NULL && call->env->router != NULL) {
        coord_show_script_line(worker->coord, call, buf_bytes(&line));
    } else {
        monitor_show(worker, buf_bytes(&line));
    }
    call->client->flags |= monitors;
    buf_deinit(&line);
}

static void
release(struct node *node)
{
    for (uint32_t i = 0; i < node->worker_count; i++) {
        buf_deinit(&queue_of(&node->workers[i], false)->lines);
        buf_deinit(&queue_of(&node->workers[i], true)->lines);
    }
}

const struct service monitor_service = {
    .id = SERVICE_MONITOR,
    .node_bytes = sizeof(struct monitor_gaps),
    .worker_bytes = 2 * sizeof(struct queue),
    .mail = {MAIL_MONITOR},
    .letter = monitor_receive,
    .release = release,
};
