/*
 * Accepted connections during their TLS handshake. The node hears of one only
 * when that has succeeded.
 *
 *   accept --> waiting for the first byte --> handshake --> conn or peer
 *                      | bus, not TLS             | failed, late or oldest
 *                      v                          v
 *              peer, if plain is allowed        closed
 *
 * Clients and nodes have separate queues, so a flood on one port does not cost
 * the other its connections. A step takes up to a millisecond of public-key
 * arithmetic, so only a few run per turn; epoll reports the others again.
 */
#include "os/loop_inside.h"

#include "base/memory.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

struct handshake {
    struct source source; /* first; fd -1: finished */
    struct arrival arrival;
    struct tls *tls; /* NULL until the first byte */
    int64_t late_ms;
    struct handshake *next, *prev;
};

static struct handshake_queue *
queue_of(struct loop *loop, const struct handshake *handshake)
{
    return &loop->handshakes[handshake->arrival.listener->is_bus];
}

/* Events of this turn may still name it, so handshake_bury frees it. */
static void
retire(struct loop *loop, struct handshake *handshake)
{
    struct handshake_queue *queue = queue_of(loop, handshake);

    *(handshake->prev != NULL ? &handshake->prev->next : &queue->oldest) =
        handshake->next;
    *(handshake->next != NULL ? &handshake->next->prev : &queue->newest) =
        handshake->prev;
    queue->count--;
    handshake->source.fd = -1;
    handshake->next = loop->dead_handshakes;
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
    atomic_fetch_sub(is_bus ? &loop->peer_count : &loop->conn_count, 1);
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

static void
watch(struct loop *loop, struct handshake *handshake, int how, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = handshake};

    if (epoll_ctl(loop->epoll_fd, how, handshake->source.fd, &event) < 0)
        drop(loop, handshake, strerror(errno));
}

void
handshake_begin(struct loop *loop, const struct arrival *arrival)
{
    struct handshake *handshake = mem_must_zero(sizeof(*handshake));
    struct handshake_queue *queue;

    handshake->source = (struct source){SOURCE_HANDSHAKE, arrival->fd};
    handshake->arrival = *arrival;
    handshake->late_ms = loop->now_ms + LOOP_HANDSHAKE_MS;
    queue = queue_of(loop, handshake);
    if (queue->count >= loop->all->handshakes_max)
        drop(loop, queue->oldest, "too many unfinished handshakes");
    handshake->prev = queue->newest;
    *(queue->newest != NULL ? &queue->newest->next : &queue->oldest) =
        handshake;
    queue->newest = handshake;
    queue->count++;
    watch(loop, handshake, EPOLL_CTL_ADD, EPOLLIN);
}

/* Return true if the TLS handshake has begun. */
static bool
start(struct loop *loop, struct handshake *handshake)
{
    bool is_bus = handshake->arrival.listener->is_bus;
    uint8_t byte = 0;
    ssize_t got = recv(handshake->source.fd, &byte, 1, MSG_PEEK);

    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return false;
    if (got <= 0) {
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

void
handshake_event(struct loop *loop, struct handshake *handshake)
{
    struct handshake_queue *queue = queue_of(loop, handshake);

    if (handshake->source.fd < 0 || queue->steps == LOOP_HANDSHAKE_STEPS)
        return;
    if (handshake->tls == NULL && !start(loop, handshake)) return;
    queue->steps++;
    switch (tls_handshake(handshake->tls)) {
    case TLS_OK: admit(loop, handshake); break;
    case TLS_WANTS_READ: watch(loop, handshake, EPOLL_CTL_MOD, EPOLLIN); break;
    case TLS_WANTS_WRITE:
        watch(loop, handshake, EPOLL_CTL_MOD, EPOLLOUT);
        break;
    case TLS_ENDED:
    case TLS_FAILED: drop(loop, handshake, tls_error(handshake->tls)); break;
    }
}

void
handshake_tick(struct loop *loop)
{
    size_t i;

    for (i = 0; i < ARRAY_LEN(loop->handshakes); i++) {
        const struct handshake_queue *queue = &loop->handshakes[i];

        while (queue->oldest != NULL &&
               (loop->is_stopping || loop->now_ms >= queue->oldest->late_ms)) {
            drop(loop, queue->oldest,
                 loop->is_stopping ? NULL : "the handshake timed out");
        }
    }
}

void
handshake_bury(struct loop *loop)
{
    while (loop->dead_handshakes != NULL) {
        struct handshake *dead = loop->dead_handshakes;

        loop->dead_handshakes = dead->next;
        mem_free(dead);
    }
}
