/*
 * Each worker judges only its own clients, by the total of all workers. It
 * reads that total in each tick, and whenever its own part has moved by a step.
 *
 * Lack of progress is counted in ticks. So the time in which the worker itself
 * could not run is not held against its clients. The kernel reports a socket as
 * writable only once a third of its buffer is free, which can take a steady
 * reader many seconds. So under pressure each tick tries the full sockets.
 */
#include "node/client_budget.h"

#include "base/log_line.h"
#include "node/services/service/api.h"
#include "redis/command/buffer_budget.h"
#include "redis/command/container.h"

#include <inttypes.h>

enum {
    STEP_BYTES = 1 << 20,
    STEP_SHARE = 8,        /* of the budget, if that is less */
    RUNNING_SHARE = 8,     /* of the budget, for large requests in the ring */
    PROGRESS_BYTES = 4096, /* a trickle is no progress */
    STUCK_TICKS = 20,
    SILENT_TICKS = 10, /* of a sender, under urgent pressure */
    TIGHT_RECEIVE_BYTES = 4096,
    PUSHED_SHARE = 2, /* of the budget; see footprint_gets_pushes() */
    LOG_INTERVAL_S = 10,
};

enum pressure { EASY, TIGHT, URGENT, CRITICAL };

struct budget {
    struct dlist holders;  /* oldest first */
    struct dlist waiters;  /* for input or a reply, in order of arrival */
    struct dlist starters; /* FOOTPRINT_AWAITS_START, likewise */
    uint32_t holder_count;
    struct session *favoured;
    uint64_t favoured_commands; /* its count when it was chosen */
    uint32_t favoured_ticks;    /* since then */
    int64_t served_ms; /* released clients need a turn to take their memory */
    /* As of the last look(). */
    uint64_t own_bytes, total_bytes;
    enum pressure pressure;
};

/* Of the node. Each cause of a close has its own rate. */
struct close_log {
    _Atomic int64_t due_ms[FOOTPRINT_CLOSES];
};

#define HOLDER(link) CONTAINER_OF(link, struct session, footprint.in_holders)
#define WAITER(link) CONTAINER_OF(link, struct session, footprint.in_waiters)

static struct budget *
budget_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_CLIENT_BUDGET);
}

static struct worker *
worker_of(const struct cmd_env *env)
{
    return node_worker(env->shared->host_self, env->worker);
}

static struct session *
session_of(struct client *client)
{
    return CONTAINER_OF(client, struct session, client);
}

/* ---- the total ---- */

/* Measuring also returns the pages that growing buffers have left behind. They
 * may fill their new room before the next look, so this starts early. */
static enum pressure
pressure_of(const struct cmd_env *env, uint64_t total)
{
    uint64_t most = env->limits.clients_bytes;

    if (total < most / 2) return EASY;
    if (container_room(env, 0, most / 4 + total / 2) < most / 8)
        return CRITICAL;
    if (total < most) return EASY;
    return total - most < most / 2 ? TIGHT : URGENT;
}

static void
look(struct worker *worker)
{
    struct budget *budget = budget_of(worker);
    struct cmd_env *env = worker_env(worker);
    struct cmd_limits *limits = &env->limits;

    budget->own_bytes = buffer_budget_of_worker(env);
    budget->total_bytes = buffer_budget_held(env->shared);
    budget->pressure = pressure_of(env, budget->total_bytes);
    limits->is_tight = budget->pressure != EASY;
    limits->keeps_buffers = budget->total_bytes < limits->clients_bytes / 4;
    limits->turn_bytes =
        limits->is_tight ? BUFFER_BUDGET_FROM - 1 : CMD_TURN_BYTES;
}

static bool
has_moved(const struct cmd_env *env, uint64_t from, uint64_t to)
{
    return max_u64(from, to) - min_u64(from, to) >=
           min_u64(STEP_BYTES, env->limits.clients_bytes / STEP_SHARE);
}

/* ---- holders ---- */

static void
list(struct budget *budget, struct session *session)
{
    struct footprint *footprint = &session->footprint;

    if (footprint->is_listed) return;
    footprint->is_listed = true;
    footprint->idle_ticks = 0;
    footprint->moved_bytes = session->client.net_in + session->client.net_out;
    dlist_append(&budget->holders, &footprint->in_holders);
    budget->holder_count++;
}

static void
end_wait(struct session *session)
{
    if (session->footprint.wait == FOOTPRINT_GOES_ON) return;
    dlist_remove(&session->footprint.in_waiters);
    session->footprint.wait = FOOTPRINT_GOES_ON;
}

static void
unlist(struct budget *budget, struct session *session)
{
    struct footprint *footprint = &session->footprint;

    if (!footprint->is_listed) return;
    end_wait(session);
    dlist_remove(&footprint->in_holders);
    budget->holder_count--;
    footprint->is_listed = footprint->is_refused = false;
    footprint->runs_large = footprint->retries_send = false;
    if (budget->favoured == session) budget->favoured = NULL;
    session_pause_at(session, SESSION_OUT_PAUSE);
}

/* A request counts with its announced size. */
static uint64_t
input_bytes(const struct session *session)
{
    return max_u64(footprint_input_bytes(session),
                   resp_parser_wants(&session->parser));
}

static struct session *
oldest_sender(struct budget *budget)
{
    struct dlist *link;

    DLIST_FOR(link, &budget->holders) {
        if (HOLDER(link)->blocked == NULL &&
            2 * input_bytes(HOLDER(link)) > footprint_bytes(HOLDER(link)))
            return HOLDER(link);
    }
    return NULL;
}

static bool
is_exempt(struct budget *budget, const struct session *session)
{
    return session == budget->favoured || session == oldest_sender(budget);
}

/* ---- closing ---- */

/* Return what the client holds because it does not read, or does not send. */
static uint64_t
blamed_bytes(const struct session *session)
{
    if (session->footprint.is_refused) return footprint_bytes(session);
    return session_may_read(session) && session->client.ops == NULL &&
                   !(session->client.flags & CLIENT_WAITING)
               ? footprint_input_bytes(session)
               : 0;
}

/* Return true if pushes are a main cause of the pressure. */
static bool
is_flooded(const struct worker *worker, const struct cmd_env *env)
{
    uint64_t bytes = 0;
    struct dlist *link;

    DLIST_FOR(link, &budget_of(worker)->holders) {
        if (footprint_gets_pushes(HOLDER(link)))
            bytes += footprint_bytes(HOLDER(link));
    }
    return bytes >
           env->limits.clients_bytes / PUSHED_SHARE / env->shared->worker_count;
}

/* A steady reader's window can stay shut for over a second. A sender gets less
 * time, though enough for a retransmission: under urgent pressure senders are
 * tried one by one, so the last waits for all silent ones before it. */
static bool
is_stuck(const struct budget *budget, const struct session *session,
         bool has_flood)
{
    const struct footprint *footprint = &session->footprint;

    if (budget->pressure == CRITICAL)
        return footprint->is_refused || footprint->idle_ticks > 1;
    if (budget->pressure == URGENT && !footprint->is_refused)
        return footprint->idle_ticks > SILENT_TICKS;
    return footprint->idle_ticks > STUCK_TICKS ||
           (has_flood && footprint_gets_pushes(session));
}

/* A single reply may exceed the budget, as that of a write does. Closing its
 * reader would lose the data, so that needs the full patience. */
static bool
is_lone_reader(const struct budget *budget, const struct session *session)
{
    return !footprint_gets_pushes(session) &&
           session->footprint.idle_ticks <= STUCK_TICKS &&
           footprint_bytes(session) > budget->total_bytes / 2;
}

static struct session *
find_victim(struct worker *worker, uint64_t most)
{
    struct budget *budget = budget_of(worker);
    bool has_flood =
        budget->pressure == URGENT && is_flooded(worker, worker_env(worker));
    const struct session *oldest = oldest_sender(budget);
    uint64_t much =
        min_u64(BUFFER_BUDGET_FROM, most / 2 / (budget->holder_count + 1));
    struct session *victim = NULL;
    uint64_t worst = 0;
    struct dlist *link;

    DLIST_FOR(link, &budget->holders) {
        struct session *session = HOLDER(link);
        uint64_t bytes = blamed_bytes(session);
        uint64_t score =
            bytes * (1 + min_u64(session->footprint.idle_ticks, STUCK_TICKS));

        if (bytes < much || score <= worst || session == oldest ||
            (session->client.flags & (CLIENT_NO_EVICT | CLIENT_KILLED)) ||
            !is_stuck(budget, session, has_flood) ||
            is_lone_reader(budget, session))
            continue;
        victim = session;
        worst = score;
    }
    return victim;
}

static void
evict(struct worker *worker, struct session *session)
{
    unlist(budget_of(worker), session);
    footprint_evict(session, worker_env(worker));
    worker_wake(worker, session);
}

/* Close clients while the pressure is at least `from`. Input is freed only at
 * the end of the turn, so this stops early rather than close too many. */
static void
reclaim(struct worker *worker, enum pressure from)
{
    struct budget *budget = budget_of(worker);
    uint64_t most = worker_env(worker)->limits.clients_bytes, closing = 0;

    while (budget->pressure >= from &&
           (closing == 0 || budget->total_bytes >= most + closing)) {
        struct session *victim = find_victim(worker, most);

        if (victim == NULL) return;
        closing += footprint_input_bytes(victim);
        evict(worker, victim);
        look(worker);
    }
}

void
client_budget_note(struct cmd_env *env, struct client *client, bool has_grown)
{
    struct worker *worker = worker_of(env);
    struct budget *budget = budget_of(worker);
    struct session *session = session_of(client);

    if (client->flags & CLIENT_KILLED) return;
    if (footprint_bytes(session) >= FOOTPRINT_LEAST) list(budget, session);
    if (has_moved(env, budget->own_bytes, buffer_budget_of_worker(env))) {
        look(worker);
        if (has_grown) reclaim(worker, URGENT);
    }
    /* A message to many subscribers is copied before any socket is tried. */
    if (budget->pressure == CRITICAL && has_grown &&
        session->footprint.is_listed && footprint_gets_pushes(session) &&
        !(client->flags & CLIENT_NO_EVICT))
        evict(worker, session);
}

/* ---- waiting ---- */

static void
poll_soon(struct worker *worker)
{
    worker_request_steps_at(worker, worker_env(worker)->now_ms + 1);
}

static void
begin_wait(struct worker *worker, struct session *session,
           enum footprint_wait wait)
{
    struct budget *budget = budget_of(worker);

    end_wait(session);
    list(budget, session);
    session->footprint.wait = (uint8_t)wait;
    dlist_append(wait == FOOTPRINT_AWAITS_START ? &budget->starters
                                                : &budget->waiters,
                 &session->footprint.in_waiters);
    if (wait != FOOTPRINT_AWAITS_INPUT) session_pause_at(session, 0);
    metric_add(&worker_env(worker)->metrics.client_budget_pauses, 1);
    poll_soon(worker);
}

static void
release(struct worker *worker, struct session *session)
{
    end_wait(session);
    session_pause_at(session, SESSION_OUT_PAUSE);
    worker_wake(worker, session);
}

static void
favour(struct budget *budget, struct session *session)
{
    list(budget, session);
    budget->favoured = session;
    budget->favoured_commands = session->client.commands;
    budget->favoured_ticks = 0;
}

/* Return true if the client may take more of a tight budget. */
static bool
may_grow(struct budget *budget, struct session *session)
{
    if (is_exempt(budget, session)) return true;
    if (budget->favoured != NULL || !dlist_is_empty(&budget->waiters))
        return false;
    favour(budget, session);
    return true;
}

static void
serve_waiters(struct worker *worker)
{
    struct budget *budget = budget_of(worker);
    uint64_t most = worker_env(worker)->limits.clients_bytes;
    uint64_t count = budget->pressure == EASY && budget->total_bytes < most
                         ? 1 + (most - budget->total_bytes) / STEP_BYTES
                         : 0;

    if (budget->favoured == NULL && !dlist_is_empty(&budget->waiters)) {
        favour(budget, WAITER(budget->waiters.next));
        release(worker, budget->favoured);
    }
    for (; count > 0 && !dlist_is_empty(&budget->waiters); count--)
        release(worker, WAITER(budget->waiters.next));
}

bool
client_budget_admits_reply(struct cmd_env *env, struct client *client)
{
    struct worker *worker = worker_of(env);
    struct budget *budget = budget_of(worker);
    struct session *session = session_of(client);

    /* Its large request leaves only after this reply, and the favoured client
     * may be waiting for that. */
    if (session->footprint.runs_large) return true;
    /* A read in the ring asks again and again, and must keep its place. */
    if (session->footprint.wait == FOOTPRINT_AWAITS_REPLY) return false;
    if (may_grow(budget, session)) return true;
    begin_wait(worker, session, FOOTPRINT_AWAITS_REPLY);
    return false;
}

bool
client_budget_allows_room(struct worker *worker, struct session *session,
                          size_t *room)
{
    if (session->direct_set != NULL ||
        (session->footprint.is_listed && is_exempt(budget_of(worker), session)))
        return true;
    *room = min_u64(*room, TIGHT_RECEIVE_BYTES);
    return false;
}

/* With `has_more`, the bytes are replies that wait for a slow reader. */
static bool
has_space_to_start(struct worker *worker)
{
    const struct cmd_env *env = worker_env(worker);
    uint64_t bytes = 0;
    struct dlist *link;

    DLIST_FOR(link, &budget_of(worker)->holders) {
        const struct session *session = HOLDER(link);

        if (session->footprint.runs_large && !session->has_more)
            bytes += session->client.op_bytes;
    }
    return bytes < env->limits.clients_bytes / RUNNING_SHARE /
                       env->shared->worker_count;
}

bool
client_budget_admits_request(struct cmd_env *env, struct client *client)
{
    struct worker *worker = worker_of(env);
    struct budget *budget = budget_of(worker);
    struct session *session = session_of(client);

    if (!session->footprint.may_start &&
        !(dlist_is_empty(&budget->starters) && has_space_to_start(worker))) {
        begin_wait(worker, session, FOOTPRINT_AWAITS_START);
        return false;
    }
    list(budget, session);
    session->footprint.runs_large = true;
    return true;
}

static void
serve_starter(struct worker *worker)
{
    struct budget *budget = budget_of(worker);
    struct session *session;

    if (dlist_is_empty(&budget->starters) || !has_space_to_start(worker))
        return;
    session = WAITER(budget->starters.next);
    session->footprint.may_start = session->footprint.runs_large = true;
    release(worker, session);
}

/* A transaction, and a pipeline that is not read yet, count as one command. */
static bool
has_used_favour(const struct budget *budget, const struct session *session)
{
    return session->client.commands != budget->favoured_commands &&
           session->client.multi == NULL && session->out.used == 0;
}

/* Decide whether a holder is read from, and whether its commands run. */
static void
throttle(struct worker *worker, struct session *session)
{
    struct budget *budget = budget_of(worker);
    const struct client *client = &session->client;
    uint64_t much =
        budget->pressure >= URGENT ? FOOTPRINT_LEAST : BUFFER_BUDGET_FROM;
    size_t pause = SESSION_OUT_PAUSE;

    if (session->footprint.wait > FOOTPRINT_AWAITS_INPUT) return;
    if (budget->pressure != EASY) {
        /* A direct SET has all of its memory already. A blocked client could
         * not use its turn, so only the pause limits its input. */
        bool wants_input = session->direct_set == NULL &&
                           session->blocked == NULL &&
                           input_bytes(session) >= much;
        uint64_t expected =
            client->op_bytes + client->op_count * client->op_largest;

        if (wants_input && session->footprint.wait == FOOTPRINT_GOES_ON &&
            session_may_read(session) && !may_grow(budget, session))
            begin_wait(worker, session, FOOTPRINT_AWAITS_INPUT);
        if (!wants_input || session == oldest_sender(budget)) end_wait(session);
        pause = client->ops != NULL && expected >= much ? 0 : much;
    }
    session_pause_at(session, pause);
}

void
client_budget_update(struct worker *worker, struct session *session)
{
    struct budget *budget = budget_of(worker);
    struct footprint *footprint = &session->footprint;
    bool was_favoured = budget->favoured == session;

    if (session->client.flags & CLIENT_KILLED) return;
    footprint->may_start = false;
    if (session->client.op_bytes <= CONTAINER_LARGE)
        footprint->runs_large = false;
    if (was_favoured && has_used_favour(budget, session))
        budget->favoured = NULL;
    if (footprint->wait > FOOTPRINT_AWAITS_INPUT ||
        max_u64(footprint_bytes(session), input_bytes(session)) >=
            FOOTPRINT_LEAST) {
        list(budget, session);
        footprint->is_refused =
            session->out.used > 0 && session->delay == DELAY_NONE;
        throttle(worker, session);
    } else if (budget->favoured != session ||
               (!session->is_stalled && session->client.ops == NULL)) {
        unlist(budget, session);
    }
    if (was_favoured && budget->favoured == NULL) serve_waiters(worker);
}

/* The client gets no error, so only the log can say why it was closed. */
static void
report_close(struct worker *worker, const struct session *session)
{
    struct close_log *log =
        node_state(worker_node(worker), SERVICE_CLIENT_BUDGET);
    _Atomic int64_t *due = &log->due_ms[session->footprint.close];
    int64_t now_ms = worker_env(worker)->now_ms, due_ms = atomic_load(due);
    const struct client *client = &session->client;

    if (now_ms < due_ms ||
        !atomic_compare_exchange_strong(
            due, &due_ms, now_ms + INT64_C(1000) * LOG_INTERVAL_S))
        return;
    log_line(LOG_LEVEL_WARNING,
             "Closed client id=%" PRIu64 " addr=%s name=%.64s, because %s "
             "(logged at most once in %d seconds)",
             client->id, client->address,
             client->name != NULL ? client->name : "",
             session->footprint.close == FOOTPRINT_OVER_LIMIT
                 ? "its unread output exceeded client-output-buffer-limit"
                 : "it was slow and held much while maxmemory-clients or the "
                   "node's memory was used up",
             (int)LOG_INTERVAL_S);
}

void
client_budget_forget(struct worker *worker, struct session *session)
{
    if (session->footprint.close != FOOTPRINT_NOT_CLOSED)
        report_close(worker, session);
    unlist(budget_of(worker), session);
}

/* ---- the service ---- */

static void
start(struct node *node, const struct node_config *config)
{
    (void)config;
    for (uint32_t i = 0; i < node_worker_count(node); i++) {
        struct budget *budget = budget_of(node_worker(node, i));

        dlist_init(&budget->holders);
        dlist_init(&budget->waiters);
        dlist_init(&budget->starters);
    }
}

static void
note_progress(struct session *session, int64_t now_ms)
{
    struct footprint *footprint = &session->footprint;
    uint64_t moved = session->client.net_in + session->client.net_out;

    if (footprint->wait != FOOTPRINT_GOES_ON && !footprint->is_refused)
        session->client.last_ms = now_ms; /* not idle, for `timeout` */
    if (moved - footprint->moved_bytes >= PROGRESS_BYTES ||
        blamed_bytes(session) == 0) {
        footprint->moved_bytes = moved;
        footprint->idle_ticks = 0;
    } else if (footprint->idle_ticks < UINT32_MAX) {
        footprint->idle_ticks++;
    }
}

/* Return true if the favoured client must not hold up the waiters any longer.
 * If too many silent ones follow each other, the pressure becomes urgent, and
 * the next must wait until one is closed. An op can wait long, as for a quorum.
 */
static bool
wastes_favour(const struct budget *budget, const struct session *session)
{
    enum { OP_TICKS = 3 };

    return (session->client.flags & CLIENT_WAITING) || session->is_paused ||
           (session->client.ops != NULL && session->out.used == 0 &&
            budget->favoured_ticks > OP_TICKS) ||
           session->footprint.idle_ticks >
               (budget->pressure <= TIGHT ? 1 : STUCK_TICKS);
}

static void
tick(struct worker *worker)
{
    struct budget *budget = budget_of(worker);
    struct dlist *link;

    look(worker);
    DLIST_FOR(link, &budget->holders) {
        struct session *session = HOLDER(link);
        size_t pause = session->out_pause;
        uint8_t wait = session->footprint.wait;

        note_progress(session, worker_env(worker)->now_ms);
        throttle(worker, session);
        session->footprint.retries_send = budget->pressure != EASY &&
                                          session->footprint.is_refused &&
                                          session->footprint.idle_ticks > 0;
        if (pause != session->out_pause || wait != session->footprint.wait ||
            session->footprint.retries_send)
            worker_wake(worker, session);
    }
    reclaim(worker, TIGHT);
    budget->favoured_ticks++;
    if (budget->favoured != NULL && wastes_favour(budget, budget->favoured))
        budget->favoured = NULL;
}

/* Other workers free memory without telling this one, so waiters poll. */
static bool
step(struct worker *worker)
{
    struct budget *budget = budget_of(worker);
    const struct cmd_env *env = worker_env(worker);

    if (dlist_is_empty(&budget->waiters) && dlist_is_empty(&budget->starters))
        return false;
    if (budget->served_ms != env->now_ms) {
        budget->served_ms = env->now_ms;
        if (has_moved(env, budget->total_bytes,
                      buffer_budget_held(env->shared)))
            look(worker);
        serve_waiters(worker);
        serve_starter(worker);
    }
    poll_soon(worker);
    return false;
}

const struct service client_budget_service = {
    .id = SERVICE_CLIENT_BUDGET,
    .node_bytes = sizeof(struct close_log),
    .worker_bytes = sizeof(struct budget),
    .start = start,
    .tick = tick,
    .step = step,
};
