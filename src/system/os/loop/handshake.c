/*
 * Accepted connections during their TLS handshake. The node hears of one only
 * when that has succeeded.
 *
 *     accept --> waiting <--> ready --> conn or peer
 *                   | late      | failed
 *                   v           v
 *                closed       closed
 *
 * A step takes up to a millisecond of public-key arithmetic. An event therefore
 * only makes a handshake ready, and the steps share each turn's time with the
 * open connections. Begun handshakes go first, so a storm is served in order
 * and few hold OpenSSL's buffers. Only the time spent waiting for the peer can
 * make a handshake late.
 *
 * When too many are unfinished, the listener pauses, and peers get less time so
 * that silent ones cannot keep it paused. Clients and nodes have separate
 * queues, so a flood on one port does not cost the other its connections.
 */
#include "system/os/loop/loop_inside.h"

#include "base/memory.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>

enum {
    PATIENCE_MS = 60 * 1000, /* a client may be busy with thousands of them */
    FULL_PATIENCE_MS = 2000,
    COUNT_ASSURED = 1024, /* however many connections are open */
    COUNT_MAX = 8192,
    TURN_LEAST_US = 500, /* for the steps of one queue */
    TURN_MOST_US = 10 * 1000,
};

struct handshake {
    struct source source; /* first; fd -1: finished */
    struct arrival arrival;
    struct tls *tls;   /* NULL until the first byte */
    struct dlist link; /* in one of its queue's lists */
    int64_t waited_ms; /* for the peer, before since_ms */
    int64_t since_ms;
    struct handshake *next_dead;
};

static struct handshake *
handshake_at(struct dlist *link)
{
    return CONTAINER_OF(link, struct handshake, link);
}

static struct handshake_queue *
queue_of(struct loop *loop, const struct handshake *handshake)
{
    return &loop->handshakes[handshake->arrival.listener->is_bus];
}

void
handshake_init(struct loop *loop)
{
    for (size_t i = 0; i < ARRAY_LEN(loop->handshakes); i++) {
        dlist_init(&loop->handshakes[i].waiting);
        dlist_init(&loop->handshakes[i].ready);
    }
}

/* Unfinished handshakes must not use up the descriptors. */
bool
handshake_is_full(const struct loops *all, bool is_bus)
{
    uint64_t count = atomic_load(&all->handshake_counts[is_bus]), sockets = 0;

    if (count < min_u64(COUNT_ASSURED, all->descriptors_max / 8)) return false;
    for (uint32_t i = 0; i < all->worker_count; i++) {
        sockets += atomic_load(&all->loops[i].conn_count);
        sockets += atomic_load(&all->loops[i].peer_count);
    }
    return count >= COUNT_MAX || sockets >= all->descriptors_max / 2;
}

/* Events of this turn may still name it, so handshake_bury frees it. */
static void
retire(struct loop *loop, struct handshake *handshake)
{
    bool is_bus = handshake->arrival.listener->is_bus;

    dlist_remove(&handshake->link);
    atomic_fetch_sub(&loop->all->handshake_counts[is_bus], 1);
    handshake->source.fd = -1;
    handshake->next_dead = loop->dead_handshakes;
    loop->dead_handshakes = handshake;
}

/* `why` is NULL for what is no failure, such as a TCP health check. */
static void
drop(struct loop *loop, struct handshake *handshake, const char *why)
{
    bool is_bus = handshake->arrival.listener->is_bus;

    if (why != NULL) loop_report_tls(loop, is_bus, handshake->source.fd, why);
    tls_free(handshake->tls);
    loop_unwatch(loop, &handshake->source);
    socket_close_gently(handshake->source.fd);
    turn_count_arrival(loop, &handshake->arrival, -1);
    retire(loop, handshake);
}

static void
admit(struct loop *loop, struct handshake *handshake)
{
    loop_unwatch(loop, &handshake->source);
    retire(loop, handshake);
    if (handshake->arrival.listener->is_bus)
        peer_accept(loop, &handshake->arrival, handshake->tls);
    else
        conn_open(loop, &handshake->arrival, handshake->tls);
}

/* The event comes once, or ready handshakes would crowd out all other events.
 */
static void
wait_for(struct loop *loop, struct handshake *handshake, int how,
         uint32_t events)
{
    struct epoll_event event = {.events = events | EPOLLONESHOT,
                                .data.ptr = handshake};

    dlist_remove(&handshake->link);
    dlist_append(&queue_of(loop, handshake)->waiting, &handshake->link);
    handshake->since_ms = loop->now_ms;
    if (epoll_ctl(loop->own.epoll_fd, how, handshake->source.fd, &event) < 0)
        drop(loop, handshake, strerror(errno));
}

void
handshake_begin(struct loop *loop, const struct arrival *arrival)
{
    struct handshake *handshake = mem_must_zero(sizeof(*handshake));

    handshake->source = (struct source){SOURCE_HANDSHAKE, arrival->fd};
    handshake->arrival = *arrival;
    dlist_init(&handshake->link);
    wait_for(loop, handshake, EPOLL_CTL_ADD, EPOLLIN);
}

void
handshake_event(struct loop *loop, struct handshake *handshake)
{
    struct dlist *ready = &queue_of(loop, handshake)->ready;

    if (handshake->source.fd < 0) return;
    handshake->waited_ms += loop->now_ms - handshake->since_ms;
    handshake->since_ms = loop->now_ms; /* a turn may serve an event twice */
    dlist_remove(&handshake->link);
    dlist_insert_after(handshake->tls != NULL ? ready : ready->prev,
                       &handshake->link);
}

static bool
has(const struct handshake *handshake, short events)
{
    struct pollfd peer = {.fd = handshake->source.fd, .events = events};

    return poll(&peer, 1, 0) > 0;
}

/* Return true if the TLS handshake has begun. */
static bool
start(struct loop *loop, struct handshake *handshake)
{
    bool is_bus = handshake->arrival.listener->is_bus;
    uint8_t byte = 0;
    ssize_t got = recv(handshake->source.fd, &byte, 1, MSG_PEEK);

    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        wait_for(loop, handshake, EPOLL_CTL_MOD, EPOLLIN);
        return false;
    }
    /* A client may have given up while it waited. A signature for it would
     * delay the others, until they give up too. */
    if (got <= 0 || (tls_is_first_byte(byte) && has(handshake, POLLRDHUP))) {
        drop(loop, handshake, NULL);
    } else if (tls_is_first_byte(byte)) {
        handshake->tls = loops_new_tls(
            loop->all, is_bus ? LOOP_TLS_BUS_SERVER : LOOP_TLS_CLIENTS,
            handshake->source.fd);
        if (handshake->tls != NULL) return true;
        drop(loop, handshake, "TLS is not available");
    } else if (is_bus && atomic_load(&loop->all->bus_tls) != BUS_TLS_YES) {
        admit(loop, handshake);
    } else {
        drop(loop, handshake, "the peer does not use TLS");
    }
    return false;
}

static void
step(struct loop *loop, struct handshake *handshake)
{
    if (handshake->tls == NULL && !start(loop, handshake)) return;
    switch (tls_handshake(handshake->tls)) {
    case TLS_OK: admit(loop, handshake); break;
    case TLS_WANTS_READ:
        wait_for(loop, handshake, EPOLL_CTL_MOD, EPOLLIN);
        break;
    case TLS_WANTS_WRITE:
        wait_for(loop, handshake, EPOLL_CTL_MOD, EPOLLOUT);
        break;
    case TLS_ENDED:
    case TLS_FAILED: drop(loop, handshake, tls_error(handshake->tls)); break;
    }
}

/* Handshakes get about as much time as the rest of the turn took, so that busy
 * clients cannot starve them either. */
void
handshake_run(struct loop *loop)
{
    uint64_t spent_us = (uint64_t)(clock_mono_ms() - loop->now_ms) * 1000;
    uint64_t share_us = min_u64(max_u64(spent_us, TURN_LEAST_US), TURN_MOST_US);

    for (size_t i = 0; i < ARRAY_LEN(loop->handshakes); i++) {
        struct dlist *ready = &loop->handshakes[i].ready;
        uint64_t until_us = clock_mono_us() + share_us;

        while (!dlist_is_empty(ready)) {
            step(loop, handshake_at(ready->next));
            if (clock_mono_us() >= until_us) break;
        }
    }
}

static void
drop_late(struct loop *loop, bool is_bus)
{
    bool is_full = handshake_is_full(loop->all, is_bus);
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &loop->handshakes[is_bus].waiting) {
        struct handshake *handshake = handshake_at(link);
        int64_t ms = handshake->waited_ms + loop->now_ms - handshake->since_ms;

        /* After a long turn, its answer may be there without an event yet. */
        if (ms < (is_full ? FULL_PATIENCE_MS : PATIENCE_MS) ||
            (handshake->waited_ms < PATIENCE_MS && has(handshake, POLLIN)))
            continue;
        drop(loop, handshake,
             is_full ? "too many unfinished handshakes"
                     : "the handshake timed out");
    }
}

static void
drop_all(struct loop *loop, struct dlist *list)
{
    while (!dlist_is_empty(list))
        drop(loop, handshake_at(list->next), NULL);
}

void
handshake_tick(struct loop *loop)
{
    for (size_t i = 0; i < ARRAY_LEN(loop->handshakes); i++) {
        if (loop->is_stopping) {
            drop_all(loop, &loop->handshakes[i].waiting);
            drop_all(loop, &loop->handshakes[i].ready);
        } else {
            drop_late(loop, i != 0);
        }
    }
}

void
handshake_bury(struct loop *loop)
{
    while (loop->dead_handshakes != NULL) {
        struct handshake *dead = loop->dead_handshakes;

        loop->dead_handshakes = dead->next_dead;
        mem_free(dead);
    }
}
