/*
 * One turn: a single wait for many events, one reading of the clock, then
 * whatever is ready; at the end those whose state changed from elsewhere, and
 * what all of them have written to other nodes. The tick follows that output.
 */
#include "system/os/loop/loop_inside.h"

#include "base/log_line.h"
#include "system/os/loop/batch.h"
#include "system/os/process/clock.h"
#include "system/os/process/clock_pair.h"
#include "system/os/process/signals.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

/* Limits of serve_with_late(). */
enum { LATE_POLLS_MAX = 8, LATE_US_PER_LINK = 50, LATE_US_MAX = 600 };

static_assert(SOCKET_LISTENERS_MAX <= 64, "loop.listened has a bit for each");

static void
set_listening(struct loop *loop, size_t at, bool is_on)
{
    struct listening *listening = &loop->all->listening[at];
    /* Exclusive: a new connection wakes one idle worker, not all. */
    struct epoll_event event = {.events = EPOLLIN | EPOLLEXCLUSIVE,
                                .data.ptr = listening};

    if ((loop->listened >> at & 1) == is_on) return;
    loop->listened ^= UINT64_C(1) << at;
    (void)epoll_ctl(loop->own.epoll_fd, is_on ? EPOLL_CTL_ADD : EPOLL_CTL_DEL,
                    listening->source.fd, &event);
}

void
turn_listen(struct loop *loop, bool is_on)
{
    for (size_t i = 0; i < loop->all->listening_count; i++)
        set_listening(loop, i, is_on);
}

void
turn_count_arrival(struct loop *loop, const struct arrival *arrival,
                   int32_t change)
{
    bool is_bus = arrival->listener->is_bus;

    atomic_fetch_add(is_bus ? &loop->peer_count : &loop->conn_count,
                     (uint32_t)change);
    if (is_bus)
        atomic_fetch_add(peer_caller_count(loop, &arrival->peer),
                         (uint32_t)change);
}

/* A forwarded command runs on the worker that has its link. So each host's
 * links must be spread, or its clients would all share one worker here. */
static uint64_t
load_for(struct loop *loop, const struct arrival *arrival)
{
    if (!arrival->listener->is_bus) return loop->conn_count;
    return (uint64_t)*peer_caller_count(loop, &arrival->peer) << 32 |
           loop->peer_count;
}

/* The worker with the least such load; on a tie this one. A new client, which
 * may be a health check, is kept from a slow command. */
static struct loop *
pick_worker(struct loop *loop, const struct arrival *arrival)
{
    enum { SLOW_TURN_MS = 250 };
    struct loop *best = loop;
    uint64_t least = load_for(loop, arrival);

    for (uint32_t i = 0; i < loop->all->worker_count; i++) {
        struct loop *other = &loop->all->loops[i];
        uint64_t load = load_for(other, arrival);
        int64_t turn_ms = atomic_load(&other->turn_ms);

        if (load >= least || (!arrival->listener->is_bus && turn_ms != 0 &&
                              loop->now_ms - turn_ms >= SLOW_TURN_MS))
            continue;
        least = load;
        best = other;
    }
    return best;
}

static bool
needs_handshake(const struct loop *loop, const struct socket_listener *listener)
{
    return listener->is_tls ||
           (listener->is_bus && atomic_load(&loop->all->bus_tls) != BUS_TLS_NO);
}

static void
open_arrival(struct loop *loop, const struct arrival *arrival)
{
    const struct socket_listener *listener = arrival->listener;

    if (arrival->is_tls) {
        handshake_begin(loop, arrival);
    } else if (listener->is_bus) {
        peer_accept(loop, arrival, NULL);
    } else {
        conn_open(loop, arrival, NULL);
    }
}

/* Return true for errors that concern one connection, not the listener. */
static bool
is_transient(int error)
{
    static const int errors[] = {ECONNABORTED, ECONNRESET,  EHOSTDOWN,
                                 EHOSTUNREACH, ENETDOWN,    ENETUNREACH,
                                 ENONET,       ENOPROTOOPT, EOPNOTSUPP,
                                 EPERM,        EPROTO,      ETIMEDOUT};
    size_t i;

    for (i = 0; i < ARRAY_LEN(errors); i++)
        if (errors[i] == error) return true;
    return false;
}

static void
accept_some(struct loop *loop, const struct listening *listening)
{
    struct arrival arrival = {.listener = &listening->listener};
    bool is_bus = listening->listener.is_bus, has_accepted = false;
    uint32_t i;

    for (i = 0; i < LOOP_ACCEPTS_MAX; i++) {
        struct loop *target;

        arrival.is_tls = needs_handshake(loop, arrival.listener);
        if (arrival.is_tls && handshake_is_full(loop->all, is_bus)) {
            /* The others wait in the kernel, at least until the next tick. */
            set_listening(loop, (size_t)(listening - loop->all->listening),
                          false);
            return;
        }
        arrival.fd = socket_accept(listening->source.fd, &arrival.peer);
        if (arrival.fd < 0 && is_transient(errno)) continue;
        if (arrival.fd < 0) break;
        has_accepted = true;
        /* From now on, because it may wait in the inbox of a slow worker. */
        if (arrival.is_tls)
            atomic_fetch_add(&loop->all->handshake_counts[is_bus], 1);
        target = pick_worker(loop, &arrival);
        turn_count_arrival(target, &arrival, 1);
        if (target != loop && inbox_put_arrival(&target->inbox, &arrival)) {
            continue;
        }
        if (target != loop) { /* its inbox is full */
            turn_count_arrival(target, &arrival, -1);
            turn_count_arrival(loop, &arrival, 1);
        }
        open_arrival(loop, &arrival);
    }
    if (i == LOOP_ACCEPTS_MAX && has_accepted) return;
    if (errno == EAGAIN || errno == EINTR) return;
    /* Out of descriptors or memory, or every attempt failed. The listener stays
     * readable, so ignore it until the next tick instead of spinning. */
    if (loop->complained_ms == 0 ||
        loop->now_ms - loop->complained_ms >= LOOP_COMPLAINT_MS) {
        loop->complained_ms = loop->now_ms;
        log_line(LOG_LEVEL_WARNING, "cannot accept a connection: %s",
                 strerror(errno));
    }
    turn_listen(loop, false);
}

static void
empty_inbox(struct loop *loop)
{
    struct message *message;
    uint32_t i;

    if (!loop->inbox.has_news) return;
    inbox_take(&loop->inbox, loop->load);
    message = loop->load->first;
    while (message != NULL) {
        struct message *next = *message_link(message);

        worker_deliver(loop->worker, message);
        message = next;
    }
    for (i = 0; i < loop->load->arrival_count; i++) {
        open_arrival(loop, &loop->load->arrivals[i]);
    }
    peer_answers(loop);
}

static void
read_signals(struct loop *loop)
{
    int number;

    while ((number = signals_next(loop->signal_source.fd)) != 0) {
        loop->all->hooks.signalled(loop->all->hooks.self, number);
    }
}

static void
serve_conn(struct loop *loop, struct conn *conn, uint32_t events)
{
    if (conn->session == NULL) return; /* closed earlier in this turn */
    if (events & EPOLLRDHUP) {         /* its held command must not run */
        conn_close(loop, conn);
        return;
    }
    if ((events & (EPOLLERR | EPOLLHUP)) && !(conn->interest & EPOLLIN)) {
        conn_lose(loop, conn);
        return;
    }
    if (events & EPOLLOUT) {
        conn_writable(loop, conn);
        if (conn->session == NULL || !(conn->interest & EPOLLIN)) return;
    }
    if (events & (EPOLLIN | EPOLLERR | EPOLLHUP)) conn_readable(loop, conn);
}

/* A request counts again when the ring takes it, which is most of its cost. */
static uint64_t
bytes_moved(const struct session *session)
{
    const struct client *client = &session->client;

    return client->net_in + client->net_out + client->op_bytes;
}

/* A pipeline of small commands is bulky too, but has no large ones. */
static NOINLINE void
serve_bulky(struct loop *loop, struct conn *conn, uint32_t events)
{
    const struct session *session = conn->session;
    uint64_t bytes = bytes_moved(session), commands = session->client.commands;
    bool is_limited =
        conn->is_heavy && !(events & ~(uint32_t)(EPOLLIN | EPOLLOUT));

    if (is_limited && !bulk_budget_admit(&loop->bulk, &conn->bulk_round)) {
        conn->session->client.last_ms = loop->now_ms; /* not silent: intake.h */
        return;
    }
    serve_conn(loop, conn, events);
    if (conn->session == NULL) return;
    bytes = max_u64(bytes_moved(session), bytes) - bytes;
    commands = max_u64(session->client.commands - commands, 1);
    conn->is_heavy = bytes / commands >= LOOP_INPUT_BYTES / 2;
    if (is_limited) loop->bulk.spent += bytes;
}

/* True if the batch will serve it. */
static bool
join_batch(struct loop *loop, struct conn *conn, uint32_t events)
{
    if (loop->batch == NULL || events != EPOLLIN || conn->is_bulky)
        return false;
    if (conn->session == NULL || conn->session->wants_more) return false;
    /* A slice has no room for the rest of a TLS record. */
    if (conn->tls != NULL && tls_headroom(conn->tls) > 0) return false;
    return batch_add(loop->batch, conn);
}

/* What has ended is found by run_reads. */
static void
end_event(const struct source *source)
{
    uint64_t count;

    if (read(source->fd, &count, sizeof(count)) < 0) ASSERT(errno == EAGAIN);
}

/* Begins what was asked for, and hands over what is there. */
static void
run_reads(struct loop *loop)
{
    struct value_read *read;
    size_t got;

    loop->wants_reads = false;
    while (loop->read_now != NULL) {
        read = loop->read_now;
        loop->read_now = read->next;
        got = log_reads_now(loop->all->log_files, read->place, read->out,
                            read->bytes);
        worker_fetched(loop->worker, read, got);
    }
    if (loop->reads == NULL) return;
    do { /* those that end make room for others */
        value_reads_submit(loop->reads, loop->all->log_files);
        while ((read = value_reads_next(loop->reads, &got)) != NULL)
            worker_fetched(loop->worker, read, got);
    } while (value_reads_may_submit(loop->reads));
}

static void
serve(struct loop *loop, const struct epoll_event *event)
{
    struct source *source = event->data.ptr;

    switch (source->type) {
    case SOURCE_CONN:
        if (UNLIKELY(conn_is_early(loop, event->data.ptr))) break;
        if (!join_batch(loop, event->data.ptr, event->events)) {
            struct conn *conn = event->data.ptr;

            if (UNLIKELY(conn->is_bulky) && conn->session != NULL)
                serve_bulky(loop, conn, event->events);
            else
                serve_conn(loop, conn, event->events);
        }
        break;
    case SOURCE_PEER: peer_event(loop, event->data.ptr, event->events); break;
    case SOURCE_HANDSHAKE: handshake_event(loop, event->data.ptr); break;
    case SOURCE_LISTENER: accept_some(loop, event->data.ptr); break;
    case SOURCE_INBOX: break; /* it only ends the wait */
    case SOURCE_SIGNALS: read_signals(loop); break;
    case SOURCE_READS: end_event(source); break;
    }
}

/* One more go for each session that has whole commands left. */
static void
run_backlog(struct loop *loop)
{
    const struct session *first = NULL;
    struct session *session;
    uint32_t i;

    for (i = 0; i < LOOP_EVENTS_MAX; i++) {
        session = worker_next_backlog(loop->worker);
        if (session == NULL || session == first) return;
        if (first == NULL) first = session;
        conn_continue(loop, session->loop_data);
    }
}

static bool
is_many(const struct conn *conn)
{
    uint32_t count = 0;

    for (; conn != NULL && count < BATCH_LEAST; conn = conn->next_woken)
        count++;
    return count == BATCH_LEAST;
}

static void
run_woken(struct loop *loop)
{
    struct conn *conn = loop->woken;

    loop->woken = NULL; /* those woken from here on: in the next turn */
    if (loop->batch != NULL && !loop->is_stopping && is_many(conn)) {
        batch_run_woken(loop, conn);
        return;
    }
    while (conn != NULL) {
        struct conn *next = conn->next_woken;

        conn->is_woken = false;
        conn->next_woken = NULL;
        if (conn->session != NULL) conn_continue(loop, conn);
        conn = next;
    }
}

static void
tick(struct loop *loop)
{
    struct loops *all = loop->all;

    loop->next_tick_ms = loop->now_ms + LOOP_TICK_MS;
    if (loop->index == 0) {
        atomic_store_explicit(&all->rss_bytes,
                              all->hooks.ticked(all->hooks.self),
                              memory_order_relaxed);
    }
    worker_tick(loop->worker,
                atomic_load_explicit(&all->rss_bytes, memory_order_relaxed));
    yield_tick(&loop->yield);
    conn_tick(loop);
    peer_tick(loop);
    handshake_tick(loop);
    if (!loop->is_stopping) turn_listen(loop, !loop->skips_listeners);
}

/* From now on only what is still to be sent. */
static void
begin_stop(struct loop *loop)
{
    struct conn *conn, *next;

    loop->is_stopping = true;
    loop->stop_by_ms = loop->now_ms + LOOP_FLUSH_MS;
    turn_listen(loop, false);
    for (conn = loop->conns; conn != NULL; conn = next) {
        next = conn->next;
        if (conn->session->waits_for_stop)
            conn->session->client.flags &= ~(uint32_t)CLIENT_WAITING;
        if (!conn->is_full && !session_is_awaiting(conn->session)) {
            conn_close(loop, conn);
        } else {
            (void)conn_settle(loop, conn);
        }
    }
}

int
turn_wait_ms(const struct loop *loop)
{
    int64_t until = loop->next_tick_ms;
    int64_t deadline = worker_deadline_ms(loop->worker);

    if (loop->woken != NULL || loop->woken_peers != NULL) return 0;
    if (loop->has_failed_peers || loop->wants_reads) return 0;
    if (handshake_has_ready(loop)) return 0;
    if (worker_has_backlog(loop->worker) && !loop->is_stopping) return 0;
    if (deadline < until) until = deadline;
    return until > loop->now_ms ? (int)(until - loop->now_ms) : 0;
}

static int
serve_peers(struct loop *loop, const struct epoll_event *events, int count)
{
    int i, served = 0;

    for (i = 0; i < count; i++) {
        const struct source *source = events[i].data.ptr;

        /* Unlike the others, a handshake's event is not reported again. */
        if (source->type == SOURCE_HANDSHAKE) serve(loop, &events[i]);
        if (source->type != SOURCE_PEER) continue;
        serve(loop, &events[i]);
        served++;
    }
    return served;
}

static void
serve_all(struct loop *loop, const struct epoll_event *events, int count)
{
    int i;

    for (i = 0; i < count; i++)
        serve(loop, &events[i]);
    if (loop->batch != NULL) batch_run(loop);
}

/* Each turn may cost a packet on every link. So a busy turn also serves what
 * has arrived meanwhile. It never waits for that. */
static void
serve_with_late(struct loop *loop, struct epoll_event *events, int count)
{
    uint64_t links = atomic_load(&loop->peer_count);
    uint64_t until_us =
        clock_mono_us() + min_u64(links * LATE_US_PER_LINK, LATE_US_MAX);

    for (uint32_t polls = 0; count > 0; polls++) {
        serve_all(loop, events, count);
        if (polls == LATE_POLLS_MAX || clock_mono_us() >= until_us) return;
        count = epoll_wait(loop->own.epoll_fd, events, LOOP_EVENTS_MAX, 0);
        if (count > 0) loop->yield.events += (uint32_t)count;
        empty_inbox(loop);
    }
}

/* epoll reports ready sockets in rotation, so these polls reach them all. */
static NOINLINE void
recheck(struct loop *loop)
{
    struct epoll_event events[LOOP_EVENTS_MAX];
    uint32_t sockets = loop->conn_count + loop->peer_count;
    int count = LOOP_EVENTS_MAX;

    for (uint32_t polls = sockets / LOOP_EVENTS_MAX + 2;
         polls > 0 && count == LOOP_EVENTS_MAX; polls--) {
        count = epoll_wait(loop->own.epoll_fd, events, LOOP_EVENTS_MAX, 0);
        serve_all(loop, events, count);
    }
}

void
turn_yield(struct yield_budget *budget)
{
    uint64_t start_us;

    if (!yield_is_allowed(budget)) return;
    start_us = clock_mono_us();
    (void)sched_yield();
    yield_charge(budget, clock_mono_us() - start_us);
}

static void
maybe_yield(struct loop *loop)
{
    /* A single worker without peers gains nothing. */
    if (loop->is_busy && !loop->is_gathering &&
        (loop->all->worker_count > 1 || loop->peers != NULL))
        turn_yield(&loop->yield);
}

static bool
was_long(const struct loop *loop)
{
    return atomic_load_explicit(&loop->busy_ms, memory_order_relaxed) != 0;
}

static void
begin_turn(struct loop *loop)
{
    struct clock_pair pair = clock_pair_read(clock_wall_us, clock_mono_ms,
                                             loop->wall_ms - loop->now_ms);

    loop->now_ms = pair.now_ms;
    atomic_store_explicit(&loop->turn_ms, loop->now_ms, memory_order_relaxed);
    loop->wall_ms = worker_turn(loop->worker, loop->now_ms, pair.wall_us);
    if (UNLIKELY(was_long(loop)))
        worker_was_busy(loop->worker, atomic_exchange(&loop->busy_ms, 0));
}

static void
send_output(struct loop *loop, bool may_defer, bool has_left_events)
{
    worker_turn_end(loop->worker);
    loop->is_gathering = may_defer && (has_left_events || is_many(loop->woken));
    /* Sessions first: what they have to tell other nodes goes along. */
    if (loop->woken != NULL) run_woken(loop);
    loop->has_talked = loop->woken_peers != NULL;
    if (loop->has_talked && (!loop->is_gathering || was_long(loop)))
        peer_flush_woken(loop);
}

/*
 * Other nodes bring answers for clients, and clients who have an answer say the
 * next thing at once. So where both have sent something, a turn for the nodes
 * comes first, then one for the clients; and what links have to send waits from
 * one to the other. That makes few large batches for other nodes out of many
 * small ones. Output that has already waited for a long turn is not held.
 * Nodes that read from each other would wait in turn, so they hold nothing.
 *
 * Output does not wait for the tick, unless a whole tick was missed: at the
 * start or after a stall, the node must catch up before it acts.
 */
void
turn_serve(struct loop *loop, struct epoll_event *events, int count)
{
    bool is_shared = loop->inbox.waits_in != &loop->own;
    bool may_gather =
        loop->peers != NULL && !worker_mostly_forwards(loop->worker);
    bool may_defer = may_gather && !loop->is_gathering;
    int served = 0;

    for (int i = 0; i < count; i++)
        PREFETCH(events[i].data.ptr);
    begin_turn(loop);
    bulk_budget_begin_turn(&loop->bulk);
    if (loop->has_failed_peers) peer_close_failed(loop);
    empty_inbox(loop);
    if (may_defer) served = serve_peers(loop, events, count);
    if (served == 0 && count > 1 && may_gather && !is_shared) {
        serve_with_late(loop, events, count);
    } else if (served == 0) {
        serve_all(loop, events, count);
    }
    if (UNLIKELY(worker_is_rechecking(loop->worker))) recheck(loop);
    if (worker_has_backlog(loop->worker) && !loop->is_stopping)
        run_backlog(loop);
    if (UNLIKELY(loop->has_reads)) run_reads(loop);
    if (UNLIKELY(loop->now_ms >= loop->next_tick_ms)) {
        if (loop->now_ms < loop->next_tick_ms + LOOP_TICK_MS)
            send_output(loop, false, false);
        tick(loop);
    }
    send_output(loop, may_defer, served > 0 && served < count);
    if (UNLIKELY(handshake_has_ready(loop))) handshake_run(loop);
    if (UNLIKELY(atomic_load_explicit(&loop->all->is_stopping,
                                      memory_order_relaxed)) &&
        !loop->is_stopping) {
        begin_stop(loop);
    }
    if (loop->dead != NULL) conn_bury(loop);
    if (loop->dead_peers != NULL) peer_bury(loop);
    if (loop->dead_handshakes != NULL) handshake_bury(loop);
    atomic_store_explicit(&loop->turn_ms, 0, memory_order_relaxed);
}

void
turn_run(struct loop *loop)
{
    struct epoll_event events[LOOP_EVENTS_MAX];
    int timeout_ms, count;

    maybe_yield(loop);
    timeout_ms = turn_wait_ms(loop);
    loop->own.is_asleep = timeout_ms > 0;
    count = epoll_wait(loop->own.epoll_fd, events, LOOP_EVENTS_MAX,
                       loop->inbox.has_news ? 0 : timeout_ms);
    atomic_store_explicit(&loop->own.is_asleep, false, memory_order_relaxed);
    loop->is_busy = count > 0;
    if (loop->is_busy) loop->yield.events += (uint32_t)count;
    turn_serve(loop, events, count);
}

void
turn_finish(struct loop *loop)
{
    while (loop->conns != NULL)
        conn_close(loop, loop->conns);
    handshake_tick(loop);
    handshake_bury(loop);
    peer_close_all(loop);
    value_reads_free(loop->reads);
    loop->reads = NULL;
    inbox_close(&loop->inbox);
}
