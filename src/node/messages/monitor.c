/*
 * MONITOR: every command that was run, as one line for each monitor.
 *
 *     +1339518083.107412 [0 127.0.0.1:60866] "set" "k" "v\n"
 *
 * Lines for the monitors of other workers travel as messages; what does not
 * fit into an inbox is lost, and so is a line that there is no memory for: a
 * client chooses its size. Passwords are left out.
 *
 * A node whose monitors have the ring's view subscribes to the others at each
 * tick, and they mail it their lines. It reads those however slow its monitors
 * are. A line is dropped long before its link would hold back replication.
 */
#include "node/messages/monitor.h"

#include "base/err.h"
#include "base/memory.h"
#include "coord/coord.h"
#include "node/inside.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/ring/view.h"
#include "redis/command/server/stats/slowlog.h"
#include "redis/resp/count.h"

#include <inttypes.h>

enum {
    SUBSCRIPTION_MS = 3000,
    RELAY_BYTES_MAX =
        LINK_OUT_SOFT / 4, /* of a line, and of a link's backlog */
};

/* The nodes that get this one's MONITOR lines. */
struct watchers {
    struct lock lock; /* for changes; taken last */
    struct watcher {
        _Atomic uint16_t node; /* 0: unused */
        int64_t until_ms;
    } list[64];
};

static struct watchers *
watchers_of(const struct node *node)
{
    return node_state(node, SERVICE_MONITOR);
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

void
monitor_push(struct worker *worker, struct bytes line, bool is_relayed)
{
    uint32_t count = atomic_load(&worker->monitor_count), i;

    for (i = 0; i < count; i++) {
        struct session *session = worker->monitors[i];

        if (!(session->client.flags & CLIENT_MONITOR)) continue; /* RESET */
        if (is_relayed && !view_is_ring(worker->env->shared, &session->client))
            continue;
        if (session == worker->current) {
            /* behind the replies of its own turn */
            reply_raw(&worker->reply, line);
        } else {
            session_push(session, worker->env, line);
            worker_wake(worker, session);
        }
    }
}

static void
show_here(struct worker *worker, struct bytes line, bool is_relayed)
{
    struct node *node = worker->node;
    uint32_t i;

    for (i = 0; i < node->worker_count; i++) {
        struct message *message;

        if (atomic_load(&node->workers[i].monitor_count) == 0) continue;
        if (i == worker->index) {
            monitor_push(worker, line, is_relayed);
            continue;
        }
        message = mem_must_zero(sizeof(*message));
        message->kind = MESSAGE_MONITOR;
        message->origin = worker->index;
        message->is_relayed = is_relayed;
        if (buf_add(&message->line, line.data, line.size) != ERR_OK) {
            message_free(message);
            continue;
        }
        inside_post(worker, i, message);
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

bool
monitor_subscribe(struct worker *worker, uint16_t node)
{
    struct watchers *watchers = watchers_of(worker->node);
    struct watcher *found = NULL;

    if (node == 0) return false;
    lock_take(&watchers->lock);
    for (size_t i = 0; i < ARRAY_LEN(watchers->list); i++) {
        struct watcher *one = &watchers->list[i];

        if (one->node == node || (one->node == 0 && found == NULL)) found = one;
    }
    if (found != NULL) {
        found->until_ms = worker->env->now_ms + SUBSCRIPTION_MS;
        if (atomic_exchange(&found->node, node) == 0)
            atomic_fetch_add(&worker->env->shared->monitor_count, 1);
    }
    lock_drop(&watchers->lock);
    return found != NULL;
}

static void
monitor_tick(struct worker *worker)
{
    struct watchers *watchers = watchers_of(worker->node);

    if (atomic_load(&worker->env->shared->monitor_count) == 0) return;
    lock_take(&watchers->lock);
    for (size_t i = 0; i < ARRAY_LEN(watchers->list); i++) {
        struct watcher *one = &watchers->list[i];

        if (one->until_ms <= worker->env->now_ms &&
            atomic_exchange(&one->node, 0) != 0)
            atomic_fetch_sub(&worker->env->shared->monitor_count, 1);
    }
    lock_drop(&watchers->lock);
}

static void
monitor_receive(struct worker *worker, const struct letter *letter)
{
    struct bytes line = letter->payload;

    if (resp_count(line) == 1 && line.data[0] == '+')
        show_here(worker, line, true);
}

/* End the line inside an argument and between escapes, so that it parses. */
static void
shorten(struct bytes line, struct buf *out)
{
    size_t at = 0;
    bool is_quoted = false;

    while (at < RELAY_BYTES_MAX - 64 ||
           (!is_quoted && at < RELAY_BYTES_MAX - 8)) {
        is_quoted ^= line.data[at] == '"';
        at += line.data[at] != '\\' ? 1 : line.data[at + 1] == 'x' ? 4 : 2;
    }
    buf_must_add(out, line.data, at);
    buf_must_printf(out, "... (truncated)\"\r\n");
}

static void
send_line(struct worker *worker, uint16_t node, struct bytes line)
{
    const struct link *link = bus_link_to(worker, node);
    struct buf cut = {0};

    if (link == NULL || link_unsent(link) > RELAY_BYTES_MAX) return;
    if (line.size > RELAY_BYTES_MAX) {
        shorten(line, &cut);
        line = buf_bytes(&cut);
    }
    (void)mail_send(worker, (struct mail_address){node, MAIL_ANY_WORKER},
                    MAIL_MONITOR, line);
    buf_deinit(&cut);
}

/* ---- this node's commands ---- */

void
monitor_show(void *self, struct bytes line)
{
    struct worker *worker = self;
    const struct watchers *watchers = watchers_of(worker->node);

    show_here(worker, line, false);
    for (size_t i = 0; i < ARRAY_LEN(watchers->list); i++) {
        uint16_t node = watchers->list[i].node;

        if (node != 0) send_line(worker, node, line);
    }
}

void
monitor_command(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    uint32_t monitors = call->client->flags & CLIENT_MONITOR;
    struct buf line = {0};

    if (buf_reserve(&line, line_room(call)) != ERR_OK) return;
    make_line(call, &line);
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

const struct service monitor_service = {
    .id = SERVICE_MONITOR,
    .node_bytes = sizeof(struct watchers),
    .tick = monitor_tick,
    .mail = {MAIL_MONITOR},
    .letter = monitor_receive,
};
