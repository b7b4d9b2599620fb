/*
 * A request costs one receive and one send. No receive is repeated to hear
 * "nothing more": epoll is level-triggered and says if there is. EPOLLOUT is
 * watched only while the socket is full, EPOLLIN only while the session may
 * read, so one that must wait costs nothing.
 */
#include "system/os/loop/loop_inside.h"

#include "base/memory.h"
#include "base/ticks.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
    AWAKE_TICKS = 1 << 20, /* far below a suspension at any counter's rate */
    RESUMING_MS = 5000,    /* to work off what arrived during one */
    ABANDONED_MS = 400, /* as long as Sentinel goes on naming a silent node */
    AGE_ERROR_MS = 100, /* of the kernel's and the watchdog's times */
};

/* Best effort; the socket is new, so there is room. */
static void
refuse(int fd, struct tls *tls, const char *why)
{
    struct buf line = {0};
    struct bytes bytes;

    buf_must_printf(&line, "-%s\r\n", why);
    bytes = buf_bytes(&line);
    if (tls != NULL) {
        (void)tls_send(tls, &bytes, 1);
        tls_close(tls);
    } else if (send(fd, bytes.data, bytes.size, MSG_NOSIGNAL) < 0) {
        errno = 0;
    }
    buf_deinit(&line);
    socket_close_gently(fd);
}

static struct session *
open_session(struct loop *loop, const struct arrival *arrival, struct tls *tls)
{
    char peer[SOCKET_NAME_ROOM], local[SOCKET_NAME_ROOM], common_name[256] = "";
    struct open_info info = {.fd = arrival->fd,
                             .is_unix = arrival->listener->is_unix,
                             .address = peer,
                             .local_address = local,
                             .common_name = common_name};
    const char *refusal = NULL;
    struct session *session;

    info.is_cluster = arrival->listener->is_cluster;
    info.is_replica = arrival->listener->is_replica;
    info.is_sentinel = arrival->listener->is_sentinel;
    info.is_role = arrival->listener->is_role;
    if (info.is_unix) {
        /* As Redis shows these: the path, and a port of 0. */
        (void)snprintf(peer, sizeof(peer), "%.100s:0", arrival->listener->name);
        memcpy(local, peer, sizeof(local));
    } else {
        info.is_loopback = socket_is_loopback(&arrival->peer);
        socket_name(&arrival->peer, peer);
        socket_local_name(arrival->fd, local);
    }
    if (tls != NULL) tls_peer_name(tls, common_name, sizeof(common_name));
    session = worker_open(loop->worker, &info, &refusal);
    if (session == NULL) refuse(arrival->fd, tls, refusal);
    return session;
}

void
conn_open(struct loop *loop, const struct arrival *arrival, struct tls *tls)
{
    struct epoll_event event = {.events = EPOLLIN};
    struct session *session = NULL;
    struct conn *conn;

    if (loop->is_stopping) {
        (void)close(arrival->fd);
    } else {
        session = open_session(loop, arrival, tls);
    }
    if (session == NULL) {
        tls_free(tls);
        atomic_fetch_sub(&loop->conn_count, 1);
        return;
    }
    conn = mem_must_zero(sizeof(*conn));
    conn->source = (struct source){SOURCE_CONN, arrival->fd};
    conn->session = session;
    conn->tls = tls;
    conn->interest = EPOLLIN;
    conn->next = loop->conns;
    if (conn->next != NULL) conn->next->prev = conn;
    loop->conns = conn;
    session->loop_data = conn;
    session->splices.is_enabled = true;
    event.data.ptr = conn;
    if (epoll_ctl(loop->own.epoll_fd, EPOLL_CTL_ADD, arrival->fd, &event) < 0) {
        conn_close(loop, conn);
    }
}

void
conn_close(struct loop *loop, struct conn *conn)
{
    ASSERT(conn->session != NULL);
    worker_close(loop->worker, conn->session);
    conn->session = NULL;
    if (conn->tls != NULL && conn->pending == NULL) tls_close(conn->tls);
    loop_unwatch(loop, &conn->source);
    (void)close(conn->source.fd);
    if (conn->prev != NULL) conn->prev->next = conn->next;
    if (conn->prev == NULL) loop->conns = conn->next;
    if (conn->next != NULL) conn->next->prev = conn->prev;
    conn->next_dead = loop->dead;
    loop->dead = conn;
    atomic_fetch_sub(&loop->conn_count, 1);
}

void
conn_bury(struct loop *loop)
{
    struct conn *conn, *next, *kept = NULL;

    for (conn = loop->dead; conn != NULL; conn = next) {
        next = conn->next_dead;
        if (conn->is_woken) { /* the list of woken ones still has it */
            conn->next_dead = kept;
            kept = conn;
            continue;
        }
        tls_free(conn->tls);
        mem_free(conn->pending);
        mem_free(conn);
    }
    loop->dead = kept;
}

/* The first reply to a client that gave up during a suspension draws a reset,
 * while the rest of its pipeline is still in the socket. No more can arrive. */
static void
take_unread(struct conn *conn)
{
    char *input = mem_must(LOOP_INPUT_BYTES), *to = input + TLS_RECORD_BYTES;
    struct session *session = conn->session;
    ssize_t got;

    while ((got = recv(conn->source.fd, to, LOOP_INPUT_BYTES - TLS_RECORD_BYTES,
                       0)) > 0) {
        struct bytes plain = bytes_of(to, (size_t)got);

        if ((conn->tls != NULL &&
             tls_decrypt(conn->tls, to, (size_t)got, &plain) == TLS_FAILED) ||
            !session_keep_input(session, plain))
            break;
    }
    mem_free(input);
}

/* Return false if the connection has nothing left to run. A blocking command
 * that has to wait must take nothing, so it ends the connection too. */
static bool
begin_lost(struct loop *loop, struct conn *conn)
{
    const struct session *session = conn->session;

    if (session->blocked != NULL) return false;
    if (conn->lost_ms != 0) return true;
    if (session->client.late.cause != LATE_NONE) take_unread(conn);
    if ((!session->is_stalled && !session->wants_more) ||
        session->query.used == session->query_at)
        return false;
    /* epoll would report the failure in every turn. */
    loop_unwatch(loop, &conn->source);
    conn->lost_ms = loop->now_ms;
    conn->is_ended = loop->has_lost_conns = true;
    conn->is_full = false;
    return true;
}

void
conn_lose(struct loop *loop, struct conn *conn)
{
    if (begin_lost(loop, conn)) {
        conn_continue(loop, conn);
    } else {
        conn_close(loop, conn);
    }
}

void
conn_tick(struct loop *loop)
{
    struct conn *conn, *next;

    if (!loop->has_lost_conns) return;
    loop->has_lost_conns = false;
    for (conn = loop->conns; conn != NULL; conn = next) {
        next = conn->next;
        if (conn->lost_ms == 0) continue;
        loop->has_lost_conns = true;
        if (loop->now_ms - conn->lost_ms >= LOOP_LOST_MS)
            conn_close(loop, conn);
    }
}

ssize_t
conn_send_pieces(int fd, const struct bytes *pieces, uint32_t count)
{
    ssize_t sent;

    if (count == 1) {
        sent = send(fd, pieces[0].data, pieces[0].size, MSG_NOSIGNAL);
    } else {
        struct iovec parts[SPLICES_PIECES_MAX];
        struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};

        for (uint32_t i = 0; i < count; i++)
            parts[i] = (struct iovec){(void *)(uintptr_t)pieces[i].data,
                                      pieces[i].size};
        sent = sendmsg(fd, &message, MSG_NOSIGNAL);
    }
    if (sent >= 0) return sent;
    return errno == EAGAIN || errno == EINTR || errno == ENOBUFS ? 0 : -1;
}

/* The rest of an earlier send goes first. False: the socket is full or gone;
 * *is_gone tells. */
static bool
send_pending(struct conn *conn, bool *is_gone)
{
    struct bytes rest = bytes_of(conn->pending + conn->pending_at,
                                 conn->pending_bytes - conn->pending_at);
    ssize_t sent = conn_send_pieces(conn->source.fd, &rest, 1);

    *is_gone = sent < 0;
    if (sent > 0) conn->pending_at += (size_t)sent;
    if (conn->pending_at < conn->pending_bytes) return false;
    mem_free(conn->pending);
    conn->pending = NULL;
    conn->pending_at = conn->pending_bytes = 0;
    return true;
}

void
conn_keep(struct conn *conn, struct bytes rest)
{
    ASSERT(conn->pending == NULL);
    conn->pending = mem_must_text(rest.data, rest.size);
    conn->pending_bytes = rest.size;
    conn->is_full = true;
}

bool
conn_flush(struct loop *loop, struct conn *conn)
{
    struct bytes pieces[SPLICES_PIECES_MAX];
    uint32_t count = worker_output(loop->worker, conn->session, pieces);
    bool is_gone = conn->lost_ms != 0;
    size_t all = 0;
    ssize_t sent = 0;
    uint32_t i;

    if (UNLIKELY(conn->session->splices.count > 0))
        count = splices_weave(&conn->session->splices, pieces, count);
    for (i = 0; i < count; i++)
        all += pieces[i].size;
    if (all > LOOP_BULK_BYTES) conn->is_bulky = true;
    if (!conn->is_full && !is_gone && conn->pending != NULL) {
        conn->is_full = !send_pending(conn, &is_gone);
    }
    if (!conn->is_full && !is_gone && (all > 0 || conn->tls != NULL)) {
        sent = LIKELY(conn->tls == NULL)
                   ? conn_send_pieces(conn->source.fd, pieces, count)
                   : tls_send(conn->tls, pieces, count);
        is_gone = sent < 0;
        if (is_gone) sent = 0;
    }
    if (UNLIKELY(is_gone) && begin_lost(loop, conn)) {
        worker_sent(loop->worker, conn->session, all);
        /* Unsent output may have held up its commands. */
        if (all > 0) loops_wake(loop->all, loop->index, conn->session);
        return true;
    }
    worker_sent(loop->worker, conn->session, (size_t)sent);
    if (is_gone) {
        conn_close(loop, conn);
        return false;
    }
    conn->is_full = (size_t)sent < all || conn->pending != NULL ||
                    (UNLIKELY(conn->tls != NULL) && tls_has_unsent(conn->tls));
    return true;
}

/* Nothing more will come of it once all is sent. */
static bool
is_over(const struct loop *loop, const struct conn *conn)
{
    const struct session *session = conn->session;

    if (session->delay != DELAY_NONE) return false;
    if (loop->is_stopping) return !session_is_awaiting(session);
    return session->is_closing || (conn->is_ended && session_is_done(session));
}

/* Lingering close: after the error for a refused request, close only the
 * sending side. Return true if the connection stays to be drained. */
static bool
linger(const struct loop *loop, const struct conn *conn)
{
    if (!conn->session->is_draining || conn->is_ended || loop->is_stopping)
        return false;
    if (conn->tls != NULL) tls_close(conn->tls);
    return shutdown(conn->source.fd, SHUT_WR) == 0;
}

/* The disk or a peer answers sooner than most clients ask again. So EPOLLIN
 * stays until conn_is_early(). */
static bool
waits_briefly(const struct session *session)
{
    return session->fetches > 0 || session->delay == DELAY_ARRIVAL;
}

bool
conn_settle(struct loop *loop, struct conn *conn)
{
    const struct session *session = conn->session;
    struct epoll_event event = {.data.ptr = conn};
    /* Its command must not run once the client has gone. */
    bool is_held =
        session->is_paused || (session->client.flags & CLIENT_BLOCKED);

    if ((session->client.flags & CLIENT_KILLED) ||
        (is_held && conn->is_ended) ||
        (!conn->is_full && is_over(loop, conn) && !linger(loop, conn))) {
        conn_close(loop, conn);
        return false;
    }
    if (!loop->is_stopping && !conn->is_ended) {
        if (session_may_read(session)) event.events |= EPOLLIN;
        if (UNLIKELY(is_held) && (session->is_paused || event.events == 0))
            event.events |= EPOLLRDHUP;
        if (waits_briefly(session)) event.events |= conn->interest & EPOLLIN;
    }
    if (conn->is_full) event.events |= EPOLLOUT;
    if (UNLIKELY(event.events != conn->interest)) {
        conn->interest = event.events;
        (void)epoll_ctl(loop->own.epoll_fd, EPOLL_CTL_MOD, conn->source.fd,
                        &event);
    }
    return true;
}

bool
conn_is_early(struct loop *loop, struct conn *conn)
{
    struct epoll_event event = {.data.ptr = conn};

    if (LIKELY(conn->session == NULL || !waits_briefly(conn->session)) ||
        !(conn->interest & EPOLLIN)) {
        return false;
    }
    conn->interest &= ~(uint32_t)EPOLLIN;
    event.events = conn->interest;
    (void)epoll_ctl(loop->own.epoll_fd, EPOLL_CTL_MOD, conn->source.fd, &event);
    return true;
}

bool
conn_decrypt(struct loop *loop, struct conn *conn, char *data, size_t size,
             struct bytes *plain)
{
    enum tls_status status = tls_decrypt(conn->tls, data, size, plain);

    if (status == TLS_ENDED) conn->is_ended = true;
    if (status != TLS_FAILED) return true;
    loop_report_tls(loop, false, conn->source.fd, tls_error(conn->tls));
    conn_close(loop, conn);
    return false;
}

/* The alert that ends TLS counts as input, and hides how long the client has
 * waited before it. */
static NOINLINE void
check_abandoned(struct loop *loop, const struct conn *conn)
{
    struct lateness *late = &conn->session->client.late;
    uint64_t ticks = ticks_now();
    int64_t now_ms = clock_mono_ms();
    int64_t resumed_ms = watchdog_resumed_ms(loop->all, now_ms), age_ms;

    if (resumed_ms == 0 || now_ms - resumed_ms > RESUMING_MS) {
        loop->awake_ticks = ticks;
        return;
    }
    if (late->cause != LATE_NONE) return;
    age_ms = socket_closed_input_age_ms(conn->source.fd);
    now_ms = clock_mono_ms();
    if ((age_ms >= ABANDONED_MS || conn->tls != NULL) &&
        age_ms > now_ms - resumed_ms + AGE_ERROR_MS)
        *late = (struct lateness){LATE_SUSPENSION, now_ms - age_ms};
}

/* A busy process is suspended within a turn, so the turn's time does not tell.
 */
void
conn_input(struct loop *loop, struct conn *conn, const char *data, size_t size)
{
    if (UNLIKELY(ticks_now() - loop->awake_ticks > AWAKE_TICKS))
        check_abandoned(loop, conn);
    worker_input(loop->worker, conn->session, data, size);
}

static void
read_tls(struct loop *loop, struct conn *conn)
{
    char *to = loop->input + TLS_RECORD_BYTES;
    ssize_t got = recv(conn->source.fd, to,
                       worker_is_tight(loop->worker)
                           ? TLS_RECORD_BYTES
                           : LOOP_INPUT_BYTES - TLS_RECORD_BYTES,
                       0);
    struct bytes plain;

    if (got < 0 && errno != EAGAIN && errno != EINTR) {
        conn_lose(loop, conn);
        return;
    }
    if (got == 0) conn->is_ended = true;
    if (got > 0) {
        if (!conn_decrypt(loop, conn, to, (size_t)got, &plain)) return;
        conn->is_bulky = got > LOOP_BULK_BYTES;
        if (plain.size > 0) conn_input(loop, conn, plain.data, plain.size);
        if (!conn_flush(loop, conn)) return;
        /* The rest of a large value is then copied straight to its place. */
        if (conn->is_bulky)
            (void)worker_room(loop->worker, conn->session, &(size_t){0});
    }
    (void)conn_settle(loop, conn);
}

/* A request that arrives in one receive runs there, without a copy. A pipeline
 * gets no longer receive, since what it cannot run at once is kept. */
static void
take_input(struct loop *loop, struct conn *conn, const char *data, size_t size)
{
    const struct session *session = conn->session;
    uint64_t commands = session->client.commands;
    bool is_start = session->query.used == 0;

    conn->is_bulky = size > LOOP_BULK_BYTES;
    conn_input(loop, conn, data, size);
    if (is_start)
        conn->is_long = size >= LOOP_INPUT_BYTES && !session->is_stalled &&
                        session->client.commands - commands <= 1;
}

void
conn_readable(struct loop *loop, struct conn *conn)
{
    size_t room = conn->is_long ? LOOP_LONG_INPUT_BYTES : LOOP_INPUT_BYTES;
    uint32_t round;
    char *to;

    /* Whole commands wait already: their turn first, then the socket's. */
    if (conn->session->wants_more) return;
    if (UNLIKELY(conn->tls != NULL)) {
        read_tls(loop, conn);
        return;
    }
    to = worker_room(loop->worker, conn->session, &room);
    if (to == NULL) to = loop->input;
    for (round = 0; round < LOOP_ROUNDS_MAX && to != NULL; round++) {
        ssize_t got = recv(conn->source.fd, to, room, 0);

        if (got < 0 && (errno == EAGAIN || errno == EINTR)) break;
        if (got < 0) {
            conn_lose(loop, conn);
            return;
        }
        if (got == 0) {
            conn->is_ended = true;
            break;
        }
        take_input(loop, conn, to, (size_t)got);
        if (!conn_flush(loop, conn)) return;
        if ((size_t)got < room) break;
        /* more at once only of a value: commands wait for the others' turn */
        to = worker_room(loop->worker, conn->session, &room);
    }
    (void)conn_settle(loop, conn);
}

/* The event of a disconnection may not have been served yet. */
static bool
has_hung_up(const struct conn *conn)
{
    struct pollfd peer = {.fd = conn->source.fd, .events = POLLRDHUP};

    return poll(&peer, 1, 0) > 0;
}

bool
loops_has_hung_up(const struct session *session)
{
    const struct conn *conn = session->loop_data;

    return conn != NULL && (conn->is_ended || has_hung_up(conn));
}

/* End the connection for its peer. Return false if nothing is left to run. */
static bool
dismiss(struct loop *loop, struct conn *conn)
{
    conn->session->client.dismissal = DISMISS_NONE;
    if (!begin_lost(loop, conn)) return false;
    if (conn->tls != NULL && conn->pending == NULL) tls_close(conn->tls);
    (void)shutdown(conn->source.fd, SHUT_RDWR);
    return true;
}

void
conn_continue(struct loop *loop, struct conn *conn)
{
    const struct client *client = &conn->session->client;

    if ((UNLIKELY(client->flags & CLIENT_BLOCKED) && has_hung_up(conn)) ||
        (UNLIKELY(client->dismissal == DISMISS_NOW) && !dismiss(loop, conn))) {
        conn_close(loop, conn);
        return;
    }
    if (!(conn->session->client.flags & CLIENT_KILLED) && !loop->is_stopping) {
        conn_input(loop, conn, NULL, 0);
    }
    if (UNLIKELY(conn->session->footprint.retries_send)) conn->is_full = false;
    if (conn_flush(loop, conn)) (void)conn_settle(loop, conn);
}

void
conn_writable(struct loop *loop, struct conn *conn)
{
    conn->is_full = false;
    if (!conn_flush(loop, conn)) return;
    /* Unsent output may have held up commands that were read already. */
    if (!conn->is_full && conn->session->query.used > 0) {
        conn_continue(loop, conn);
        return;
    }
    (void)conn_settle(loop, conn);
}
