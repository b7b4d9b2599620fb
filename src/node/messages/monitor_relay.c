/*
 * A node whose monitors have the ring's view subscribes to the others at each
 * tick, and they mail it their lines. It reads those however slow its monitors
 * are. Lines wait here rather than in the link, where they would hold back
 * replication.
 *
 * A full backlog, a lost link or an expired subscription leaves a gap. That
 * node then gets no lines until its next request to subscribe has been answered
 * with MONITOR_GAP. A new monitor waits up to a second for that answer, so an
 * earlier gap closes it only if the answer is later than that.
 */
#include "node/messages/monitor_relay.h"

#include "base/err.h"
#include "coord/script_monitor.h"
#include "node/messages/monitor_gaps.h"
#include "node/services/service/api.h"
#include "node/services/service/mail.h"

enum {
    WATCHERS_MAX = 64,
    /* Not a time, so that this node's long turns do not end a subscription. */
    SUBSCRIPTION_TICKS = 30,
    RELAY_BYTES_MAX = LINK_OUT_SOFT / 4, /* of a line, and unsent in a link */
    BACKLOG_BYTES_MAX = 16 << 20,
};

struct watchers {
    struct lock lock; /* for changes of the list; taken last */
    struct watcher {
        _Atomic uint16_t node; /* 0: unused */
        uint32_t ticks_left;
    } list[WATCHERS_MAX];
};

/* A worker has one for each place in the list. */
struct backlog {
    uint16_t node;
    struct buf lines; /* each as `bytes` of bus/wire.h */
    size_t sent;
};

static struct watchers *
watchers_of(const struct worker *worker)
{
    return node_state(worker_node(worker), SERVICE_MONITOR_RELAY);
}

static struct backlog *
backlogs_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_MONITOR_RELAY);
}

/* ---- subscriptions ---- */

bool
monitor_relay_subscribe(struct worker *worker, uint16_t node)
{
    struct watchers *watchers = watchers_of(worker);
    struct watcher *found = NULL;

    if (node == 0 || node >= RING_NUMBERS) return false;
    lock_take(&watchers->lock);
    for (size_t i = 0; i < WATCHERS_MAX; i++) {
        struct watcher *one = &watchers->list[i];

        if (one->node == node || (one->node == 0 && found == NULL)) found = one;
    }
    if (found != NULL) {
        found->ticks_left = SUBSCRIPTION_TICKS;
        if (atomic_exchange(&found->node, node) == 0)
            atomic_fetch_add(&worker_shared(worker)->monitor_count, 1);
    }
    lock_drop(&watchers->lock);
    /* On another link, this could follow the answer and close a new monitor. */
    if (monitor_gaps(worker)->of[node] &&
        mail_answer_directly(worker,
                             (struct mail_address){node, MAIL_ANY_WORKER},
                             MAIL_MONITOR, MONITOR_GAP))
        monitor_gaps(worker)->of[node] = false;
    return found != NULL;
}

static void
expire_subscriptions(struct worker *worker)
{
    struct watchers *watchers = watchers_of(worker);
    struct cmd_shared *shared = worker_shared(worker);

    if (worker_index(worker) != 0 || shared->monitor_count == 0) return;
    lock_take(&watchers->lock);
    for (size_t i = 0; i < WATCHERS_MAX; i++) {
        struct watcher *one = &watchers->list[i];

        if (one->node == 0 || --one->ticks_left > 0) continue;
        monitor_gaps(worker)->of[atomic_exchange(&one->node, 0)] = true;
        atomic_fetch_sub(&shared->monitor_count, 1);
    }
    lock_drop(&watchers->lock);
}

/* ---- lines ---- */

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

static bool
try_send(struct worker *worker, uint16_t node, struct bytes line)
{
    const struct link *link = bus_link_to(worker, node);

    return link != NULL && link_unsent(link) <= RELAY_BYTES_MAX &&
           mail_send(worker, (struct mail_address){node, MAIL_ANY_WORKER},
                     MAIL_MONITOR, line);
}

static void
discard(struct backlog *backlog)
{
    buf_deinit(&backlog->lines);
    *backlog = (struct backlog){0};
}

/* `node` now has the backlog's place in the list. */
static void
drain(struct worker *worker, struct backlog *backlog, uint16_t node)
{
    struct buf *lines = &backlog->lines;

    if (lines->used == 0) return;
    if (backlog->node != node || monitor_gaps(worker)->of[node])
        backlog->sent = lines->used;
    while (backlog->sent < lines->used) {
        struct wire_reader reader = wire_reader(buf_rest(lines, backlog->sent));

        if (!try_send(worker, node, wire_bytes(&reader))) break;
        backlog->sent = lines->used - wire_rest(&reader).size;
    }
    if (backlog->sent == lines->used) {
        discard(backlog);
        return;
    }
    if (backlog->sent > lines->used / 2) {
        lines->used -= backlog->sent;
        memmove(lines->data, lines->data + backlog->sent, lines->used);
        backlog->sent = 0;
    }
    worker_request_steps_at(worker, worker_env(worker)->now_ms + 1);
}

static void
send_line(struct worker *worker, struct backlog *backlog, uint16_t node,
          struct bytes line)
{
    enum { LENGTH_BYTES_MAX = 10 };

    drain(worker, backlog, node);
    if (monitor_gaps(worker)->of[node] ||
        (backlog->lines.used == 0 && try_send(worker, node, line)))
        return;
    if (backlog->lines.used - backlog->sent > BACKLOG_BYTES_MAX ||
        buf_reserve(&backlog->lines, LENGTH_BYTES_MAX + line.size) != ERR_OK) {
        monitor_gaps(worker)->of[node] = true;
        discard(backlog);
        return;
    }
    backlog->node = node;
    wire_put_bytes(&backlog->lines, line);
    worker_request_steps_at(worker, worker_env(worker)->now_ms + 1);
}

void
monitor_relay_send(struct worker *worker, struct bytes line)
{
    const struct watchers *watchers = watchers_of(worker);
    struct buf cut = {0};

    for (size_t i = 0; i < WATCHERS_MAX; i++) {
        uint16_t node = watchers->list[i].node;

        if (node == 0) continue;
        if (line.size > RELAY_BYTES_MAX && cut.used == 0) shorten(line, &cut);
        send_line(worker, &backlogs_of(worker)[i], node,
                  cut.used > 0 ? buf_bytes(&cut) : line);
    }
    buf_deinit(&cut);
}

static bool
drain_all(struct worker *worker)
{
    struct backlog *backlogs = backlogs_of(worker);

    for (size_t i = 0; i < WATCHERS_MAX; i++) {
        if (backlogs[i].lines.used > 0)
            drain(worker, &backlogs[i], watchers_of(worker)->list[i].node);
    }
    return false;
}

static void
release(struct node *node)
{
    for (uint32_t i = 0; i < node_worker_count(node); i++) {
        for (size_t k = 0; k < WATCHERS_MAX; k++)
            discard(&backlogs_of(node_worker(node, i))[k]);
    }
}

const struct service monitor_relay_service = {
    .id = SERVICE_MONITOR_RELAY,
    .node_bytes = sizeof(struct watchers),
    .worker_bytes = WATCHERS_MAX * sizeof(struct backlog),
    .tick = expire_subscriptions,
    .step = drain_all,
    .release = release,
};
