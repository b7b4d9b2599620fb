/*
 * A connection to another node. What the loop and the link share is little:
 * bytes come, bytes go, and a broken link is closed after what it has to say
 * was tried once.
 *
 *   bus_connect --a name--> LOOKING --addresses--> CONNECTING --> OPEN
 *               --an address----------------------/     |          |
 *                    FAILED <--- none, all refused, late           |
 *                       |                                          |
 *                       +--> closed, worker_bus_closed <-----------+
 *
 * With TLS, SECURING (the handshake) lies between CONNECTING and OPEN. Under
 * `tls-cluster optional` a node that does not answer in TLS is dialled again in
 * plain. A plain link that may now use TLS goes from OPEN to SECURING and back
 * (link_offer_tls), so that no request is lost.
 *
 * Output is sent at the end of a turn, once for all that the turn wrote: links
 * that have some are in a list, as woken sessions are. A peer is always read
 * from: what holds back clients must not hold back acknowledgements.
 *
 * Events and list may name a peer until the turn ends, so closed ones are
 * freed then. Look-ups answer with a ticket, for the peer may be gone by then.
 */
#include "system/os/loop/loop_inside.h"

#include "base/hash.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/links/dial_fault.h"
#include "system/os/net/socket_owner.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* Marks the ticket of a seed lookup; the other bits are the seed's index. */
#define SEED_TICKET (UINT64_C(1) << 63)

enum {
    FRAME_REST_BYTES = 160 * 1024
}; /* enough for a batch, or for the sets */

static struct peer *
peer_new(struct loop *loop, struct link *link, int fd)
{
    struct peer *peer = mem_must_zero(sizeof(*peer));

    peer->source = (struct source){SOURCE_PEER, fd};
    peer->link = link;
    peer->allowed_ms = loop->now_ms;
    lock_take(&loop->wire_lock);
    peer->next = loop->peers;
    if (peer->next != NULL) peer->next->prev = peer;
    loop->peers = peer;
    lock_drop(&loop->wire_lock);
    link->loop_data = peer;
    atomic_fetch_add(&loop->peer_count, 1);
    return peer;
}

static void
wake(struct loop *loop, struct peer *peer)
{
    if (peer->is_woken) return;
    peer->is_woken = true;
    peer->next_woken = loop->woken_peers;
    loop->woken_peers = peer;
}

static bool
watch(const struct loop *loop, struct peer *peer, int how, uint32_t interest)
{
    const struct wait_set *set = loop->inbox.waits_in;
    struct epoll_event event = {.events = interest, .data.ptr = peer};

    if (set != &loop->own) event.data.u64 = loop_tag(loop, peer);
    peer->interest = interest;
    return epoll_ctl(set->epoll_fd, how, peer->source.fd, &event) == 0;
}

static void
close_socket(const struct loop *loop, struct peer *peer)
{
    if (peer->source.fd < 0) return;
    if (peer->tls != NULL) tls_close(peer->tls);
    tls_free(peer->tls);
    peer->tls = NULL;
    (void)watch(loop, peer, EPOLL_CTL_DEL, 0); /* see loop_unwatch() */
    socket_close_gently(peer->source.fd);
    peer->source.fd = -1;
}

/* The node frees the link, and may ask for connections or wake others. */
static void
peer_close(struct loop *loop, struct peer *peer)
{
    struct link *link = peer->link;

    ASSERT(link != NULL);
    lock_take(&loop->wire_lock);
    if (peer->prev != NULL) peer->prev->next = peer->next;
    if (peer->prev == NULL) loop->peers = peer->next;
    if (peer->next != NULL) peer->next->prev = peer->prev;
    lock_drop(&loop->wire_lock);
    close_socket(loop, peer);
    buf_deinit(&peer->rest);
    slice_queue_clear(&peer->rest_slices);
    peer->link = NULL;
    peer->next_dead = loop->dead_peers;
    loop->dead_peers = peer;
    atomic_fetch_sub(&loop->peer_count, 1);
    if (peer->caller_count != NULL) atomic_fetch_sub(peer->caller_count, 1);
    link->loop_data = NULL;
    worker_bus_closed(loop->worker, link);
}

/* ---- accepted ---- */

_Atomic uint32_t *
peer_caller_count(struct loop *loop, const union socket_end *caller)
{
    struct bytes host =
        caller->any.sa_family == AF_INET6
            ? bytes_of(&caller->v6.sin6_addr, sizeof(caller->v6.sin6_addr))
            : bytes_of(&caller->v4.sin_addr, sizeof(caller->v4.sin_addr));

    return &loop->caller_counts[hash_plain(host) % LOOP_CALLER_CLASSES];
}

void
peer_accept(struct loop *loop, const struct arrival *arrival, struct tls *tls)
{
    char address[SOCKET_NAME_ROOM];
    struct link *link = NULL;
    struct peer *peer;

    if (!loop->is_stopping) {
        socket_name(&arrival->peer, address);
        link = worker_bus_accept(loop->worker, address,
                                 socket_is_loopback(&arrival->peer));
    }
    atomic_fetch_sub(&loop->peer_count, 1); /* as one on its way */
    if (link == NULL) {
        atomic_fetch_sub(peer_caller_count(loop, &arrival->peer), 1);
        tls_free(tls);
        (void)close(arrival->fd);
        return;
    }
    peer = peer_new(loop, link, arrival->fd);
    peer->caller_count = peer_caller_count(loop, &arrival->peer);
    peer->state = PEER_OPEN;
    peer->tls = tls;
    if (!watch(loop, peer, EPOLL_CTL_ADD, EPOLLIN)) {
        peer_close(loop, peer);
        return;
    }
    wake(loop, peer);
}

/* ---- called ---- */

/* Told in the next turn. */
static void
fail(struct loop *loop, struct peer *peer)
{
    peer->state = PEER_FAILED;
    loop->has_failed_peers = true;
}

void
loops_set_source(struct loops *all, const char *host)
{
    union socket_end ends[LOOP_ENDS_MAX];
    uint32_t count = 0, usable = 0, i;
    char why[256] = "";

    if (host[0] != '\0')
        count = socket_resolve(host, 0, false, ends, LOOP_ENDS_MAX, why);
    for (i = 0; i < count; i++)
        if (socket_can_bind(&ends[i])) ends[usable++] = ends[i];
    if (host[0] != '\0' && usable == 0) {
        log_line(LOG_LEVEL_WARNING,
                 "cannot use bind-source-addr (%s); connections to other nodes "
                 "use the default source address",
                 count == 0 ? why : strerror(errno));
    }
    lock_take(&all->source_lock);
    memcpy(all->sources, ends, usable * sizeof(*ends));
    all->source_count = usable;
    lock_drop(&all->source_lock);
}

/* A loopback source cannot reach another machine, and a bus without a secret
 * accepts only loopback sources. So the source must match the destination. */
static int
connect_from_source(struct loops *all, const union socket_end *end)
{
    union socket_end source;
    bool has_source = false;
    uint32_t i;

    lock_take(&all->source_lock);
    for (i = 0; i < all->source_count && !has_source; i++) {
        source = all->sources[i];
        has_source = source.any.sa_family == end->any.sa_family &&
                     socket_is_loopback(&source) == socket_is_loopback(end);
    }
    lock_drop(&all->source_lock);
    return socket_connect(end, has_source ? &source : NULL,
                          atomic_load(&all->keepalive_s));
}

static void
explain_errno(const struct peer *peer, int code)
{
    dial_fault_explain(peer->link,
                       code == ECONNREFUSED ? DIAL_NO_LISTENER : DIAL_NO_ANSWER,
                       "");
}

static void
report_tls(struct loop *loop, const struct peer *peer, const char *why)
{
    loop_report_tls(loop, true, peer->source.fd, why);
    dial_fault_explain(peer->link, DIAL_TLS, why);
}

/* The next of its addresses that can be tried at all. */
static void
try_next(struct loop *loop, struct peer *peer)
{
    close_socket(loop, peer);
    while (peer->end_at < peer->end_count) {
        peer->source.fd =
            connect_from_source(loop->all, &peer->ends[peer->end_at++]);
        /* An attempt that times out has no error of its own. */
        explain_errno(peer, peer->source.fd < 0 ? errno : ETIMEDOUT);
        if (peer->source.fd < 0) continue;
        peer->state = PEER_CONNECTING;
        peer->late_ms = loop->now_ms + LOOP_CONNECT_MS;
        if (watch(loop, peer, EPOLL_CTL_ADD, EPOLLOUT)) return;
        close_socket(loop, peer);
    }
    fail(loop, peer);
}

void
loops_bus_connect(struct loops *all, uint32_t worker, struct link *link,
                  const char *host, uint16_t port)
{
    struct loop *loop = &all->loops[worker];
    struct peer *peer;
    char why[256];

    /* The node ends, and frees what it has. */
    if (loop->is_over) return;
    peer = peer_new(loop, link, -1);
    peer->end_count =
        socket_resolve(host, port, true, peer->ends, LOOP_ENDS_MAX, why);
    if (loop->is_stopping) {
        fail(loop, peer);
    } else if (peer->end_count > 0) {
        try_next(loop, peer);
    } else {
        peer->ticket = ++loop->last_ticket;
        peer->state = PEER_LOOKING;
        dial_fault_explain(link, DIAL_NO_NAME, "");
        peer->late_ms = loop->now_ms + LOOP_LOOKUP_MS;
        if (!resolver_ask(all->resolver, worker, peer->ticket, host, port))
            fail(loop, peer);
    }
}

/* Worker 0 dials every node, so the others have nothing to add. */
static void
complain(struct loop *loop, const struct resolver_answer *answer)
{
    enum { REPEAT_MS = 60 * 1000 };

    if (loop->index != 0) return;
    if (loop->resolver_complained_ms != 0 &&
        loop->now_ms - loop->resolver_complained_ms < REPEAT_MS) {
        return;
    }
    loop->resolver_complained_ms = loop->now_ms;
    log_line(LOG_LEVEL_WARNING,
             "cannot resolve node address '%s': %s; will retry", answer->host,
             answer->why);
}

bool
loops_resolve_seed(struct loops *all, uint32_t seed, const char *host)
{
    return resolver_ask(all->resolver, 0, SEED_TICKET | seed, host, 0);
}

static void
deliver_seed(struct loop *loop, const struct resolver_answer *answer)
{
    struct member_ip addresses[RESOLVER_ENDS_MAX] = {0};
    uint32_t i;

    for (i = 0; i < answer->count; i++)
        socket_host(&answer->ends[i], addresses[i].text,
                    sizeof(addresses[i].text));
    worker_seed_resolved(loop->worker, (uint32_t)answer->ticket, addresses,
                         answer->count);
}

void
peer_answers(struct loop *loop)
{
    struct resolver_answer *answer, *next;
    struct peer *peer;

    answer = resolver_take(loop->all->resolver, loop->index);
    for (; answer != NULL; answer = next) {
        next = answer->next;
        if (answer->count == 0) complain(loop, answer);
        if (answer->ticket & SEED_TICKET) deliver_seed(loop, answer);
        peer = loop->peers;
        while (peer != NULL && (peer->state != PEER_LOOKING ||
                                peer->ticket != answer->ticket)) {
            peer = peer->next;
        }
        if (peer != NULL) {
            memcpy(peer->ends, answer->ends, sizeof(peer->ends));
            peer->end_count = (uint32_t)min_u64(answer->count, LOOP_ENDS_MAX);
            try_next(loop, peer);
        }
        mem_free(answer);
    }
}

static void
become_open(struct loop *loop, struct peer *peer)
{
    peer->state = PEER_OPEN;
    if (link_is_switching(peer->link))
        link_switched(peer->link);
    else
        worker_bus_connected(loop->worker, peer->link);
    wake(loop, peer);
}

static void
fail_securing(struct loop *loop, struct peer *peer, const char *why)
{
    if (link_is_switching(peer->link)) {
        report_tls(loop, peer, why);
        peer_close(loop, peer);
        return;
    }
    if (atomic_load(&loop->all->bus_tls) != BUS_TLS_YES &&
        (peer->tls == NULL || !tls_has_answered(peer->tls))) {
        peer->lacks_tls = true;
        peer->end_at--;
    } else {
        report_tls(loop, peer, why);
    }
    try_next(loop, peer);
}

static void
secure(struct loop *loop, struct peer *peer)
{
    enum tls_status status = tls_handshake(peer->tls);

    if (status == TLS_ENDED || status == TLS_FAILED) {
        fail_securing(loop, peer, tls_error(peer->tls));
    } else if (!watch(loop, peer, EPOLL_CTL_MOD,
                      status == TLS_WANTS_WRITE ? EPOLLOUT : EPOLLIN)) {
        peer_close(loop, peer);
    } else if (status == TLS_OK) {
        become_open(loop, peer);
    }
}

static void
begin_securing(struct loop *loop, struct peer *peer, enum loop_tls_role role)
{
    peer->state = PEER_SECURING;
    peer->late_ms = loop->now_ms + LINK_GREETING_MS + peer->link->grace_ms;
    peer->tls = loops_new_tls(loop->all, role, peer->source.fd);
    if (peer->tls != NULL)
        secure(loop, peer);
    else
        fail_securing(loop, peer, "TLS is not available");
}

static void
connected(struct loop *loop, struct peer *peer)
{
    enum bus_tls mode = atomic_load(&loop->all->bus_tls);
    int code = socket_connect_error(peer->source.fd);

    if (code != 0) explain_errno(peer, code);
    if (code != 0 || !watch(loop, peer, EPOLL_CTL_MOD, EPOLLIN))
        try_next(loop, peer);
    else if (mode == BUS_TLS_YES || (mode != BUS_TLS_NO && !peer->lacks_tls))
        begin_securing(loop, peer, LOOP_TLS_BUS_CLIENT);
    else
        become_open(loop, peer);
}

/* ---- bytes ---- */

/* After a full receive, get the rest of its last frame. Return the bytes added.
 * The next receive meets any end of the connection. */
static ssize_t
finish_frame(const struct peer *peer, char *input)
{
    size_t lacks = link_lacks(peer->link, bytes_of(input, LOOP_PEER_BYTES));
    ssize_t got = 0;

    if (lacks > 0 && lacks <= FRAME_REST_BYTES)
        got = recv(peer->source.fd, input + LOOP_PEER_BYTES, lacks, 0);
    return got > 0 ? got : 0;
}

/* TLS leaves nothing to read for a relay, so it may run under any account. */
static bool
needs_party(const struct peer *peer)
{
    const struct link_ring *ring = peer->link->ring;

    return ring->keys != NULL || (ring->is_loopback && peer->tls == NULL);
}

static void
check_party(const struct peer *peer)
{
    struct link *link = peer->link;
    enum socket_owner owner = socket_owner(peer->source.fd);

    static_assert(LINK_ENDS_BYTES == 2 * SOCKET_END_BYTES, "two ends");
    link->party.is_checked = true;
    link->party.is_stranger = owner != SOCKET_OWNER_SELF;
    link->party.has_other_account = owner == SOCKET_OWNER_OTHER;
    /* The connection has ended, but its input may still hold a refusal. Zeros
     * would give proofs that a member accepts from its own account. */
    if (link->party.is_stranger &&
        !socket_owner_ends(peer->source.fd, link->is_caller, link->party.ends))
        memset(link->party.ends, 0xff, LINK_ENDS_BYTES);
}

static void
receive(struct loop *loop, struct peer *peer)
{
    enum tls_status status = TLS_OK;
    struct bytes input;
    size_t room = LOOP_PEER_BYTES;
    ssize_t got;
    char *to, *in_frame = NULL;

    if (loop->peer_input == NULL)
        loop->peer_input =
            mem_must(TLS_RECORD_BYTES + LOOP_PEER_BYTES + FRAME_REST_BYTES);
    if (UNLIKELY(peer->link->in.used > 0) && peer->tls == NULL)
        in_frame = link_room(peer->link, &room);
    to = in_frame != NULL ? in_frame : loop->peer_input + TLS_RECORD_BYTES;
    got = recv(peer->source.fd, to, room, 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got <= 0) {
        peer_close(loop, peer);
        return;
    }
    if (got == LOOP_PEER_BYTES && peer->tls == NULL && in_frame == NULL)
        got += finish_frame(peer, to);
    input = bytes_of(to, (size_t)got);
    atomic_store_explicit(&peer->heard_ms, loop->now_ms, memory_order_relaxed);
    if (peer->tls != NULL) {
        lock_take(&loop->wire_lock);
        status = tls_decrypt(peer->tls, to, (size_t)got, &input);
        if (status != TLS_OK) peer->is_watched = false;
        lock_drop(&loop->wire_lock);
    }
    peer->link->accepts_tls =
        peer->tls == NULL && atomic_load(&loop->all->bus_tls) != BUS_TLS_NO;
    if (UNLIKELY(!peer->link->party.is_checked) && needs_party(peer))
        check_party(peer);
    worker_bus_input(loop->worker, peer->link, input);
    if (status == TLS_FAILED) report_tls(loop, peer, tls_error(peer->tls));
    if (status != TLS_OK) {
        peer_close(loop, peer);
        return;
    }
    /* The link itself may have answered, or have been broken. */
    wake(loop, peer);
}

void
peer_event(struct loop *loop, struct peer *peer, uint32_t events)
{
    if (peer->link == NULL) return; /* closed earlier in this turn */
    if (peer->link->state == LINK_BROKEN) {
        wake(loop, peer);
        return;
    }
    switch (peer->state) {
    case PEER_CONNECTING: connected(loop, peer); return;
    case PEER_SECURING: secure(loop, peer); return;
    case PEER_LOOKING:
    case PEER_FAILED: return;
    case PEER_OPEN: break;
    }
    if (events & EPOLLOUT) {
        peer->is_full = false;
        wake(loop, peer);
    }
    if (events & (EPOLLIN | EPOLLERR | EPOLLHUP)) receive(loop, peer);
}

static void
flush(struct loop *loop, struct peer *peer)
{
    bool is_broken = peer->link->state == LINK_BROKEN;
    uint32_t interest = EPOLLIN;
    bool is_there = true;

    if (peer->state == PEER_OPEN && (is_broken || !peer->is_full))
        is_there = peer_send(loop, peer);
    if (is_broken || !is_there) {
        peer_close(loop, peer);
        return;
    }
    if (peer->state != PEER_OPEN) return;
    if (UNLIKELY(link_is_switching(peer->link))) {
        begin_securing(loop, peer,
                       peer->link->is_caller ? LOOP_TLS_BUS_SERVER
                                             : LOOP_TLS_BUS_CLIENT);
        return;
    }
    if (peer->is_full) interest |= EPOLLOUT;
    if (UNLIKELY(interest != peer->interest) &&
        !watch(loop, peer, EPOLL_CTL_MOD, interest)) {
        peer_close(loop, peer);
    }
}

void
loops_bus_wake(struct loops *all, uint32_t worker, struct link *link)
{
    struct peer *peer = link->loop_data;

    /* NULL: woken while it is being made or closed; it is looked at then. */
    if (peer != NULL) wake(&all->loops[worker], peer);
}

/* ---- the turn ---- */

void
peer_move_all(struct loop *loop, struct wait_set *to)
{
    const struct wait_set *from = loop->inbox.waits_in;

    if (from == to) return;
    loop->inbox.waits_in = to;
    for (struct peer *peer = loop->peers; peer != NULL; peer = peer->next) {
        if (peer->source.fd < 0) continue;
        (void)epoll_ctl(from->epoll_fd, EPOLL_CTL_DEL, peer->source.fd, NULL);
        if (!watch(loop, peer, EPOLL_CTL_ADD, peer->interest)) fail(loop, peer);
    }
}

void
peer_flush_woken(struct loop *loop)
{
    struct peer *peer = loop->woken_peers;

    if (loop->batch != NULL) peer_send_woken(loop);
    loop->woken_peers = NULL; /* those woken from here on: in the next turn */
    while (peer != NULL) {
        struct peer *next = peer->next_woken;

        peer->is_woken = false;
        peer->next_woken = NULL;
        if (peer->link != NULL) flush(loop, peer);
        peer = next;
    }
}

void
peer_close_failed(struct loop *loop)
{
    struct peer *peer, *next;

    loop->has_failed_peers = false;
    for (peer = loop->peers; peer != NULL; peer = next) {
        next = peer->next; /* new ones are put in front */
        if (peer->state == PEER_FAILED) peer_close(loop, peer);
    }
}

/* Move an open plain link to TLS, or close it, as tls-cluster demands. */
static void
review_plain(struct loop *loop, struct peer *peer)
{
    enum bus_tls mode = atomic_load(&loop->all->bus_tls);

    if (mode != BUS_TLS_YES) peer->allowed_ms = loop->now_ms;
    if (loop->now_ms - peer->allowed_ms >= LOOP_PLAIN_MS) {
        loop_report_tls(loop, true, peer->source.fd,
                        "the peer does not use TLS");
        peer_close(loop, peer);
    } else if (mode != BUS_TLS_NO && loop->now_ms >= peer->offer_ms) {
        peer->offer_ms = loop->now_ms + LOOP_TLS_OFFER_MS;
        link_offer_tls(peer->link, loop->now_ms, loop->wall_ms);
        wake(loop, peer);
    }
}

static void
time_out(struct loop *loop, struct peer *peer)
{
    if (peer->state == PEER_CONNECTING)
        try_next(loop, peer);
    else if (peer->state == PEER_SECURING)
        fail_securing(loop, peer, "the handshake timed out");
    else if (peer->state == PEER_LOOKING)
        fail(loop, peer);
}

void
peer_tick(struct loop *loop)
{
    uint32_t tls_links = 0, plain_links = 0;
    struct peer *peer, *next;

    for (peer = loop->peers; peer != NULL; peer = next) {
        bool has_tls = peer->state == PEER_OPEN && peer->tls != NULL;

        next = peer->next;
        if (peer->link->state == LINK_OPEN)
            ++*(has_tls ? &tls_links : &plain_links);
        if (peer->state == PEER_OPEN && !has_tls)
            review_plain(loop, peer);
        else if (loop->now_ms >= peer->late_ms)
            time_out(loop, peer);
    }
    atomic_store(&loop->tls_links, tls_links);
    atomic_store(&loop->plain_links, plain_links);
}

void
peer_close_all(struct loop *loop)
{
    loop->is_over = true;
    if (loop->woken_peers != NULL) peer_flush_woken(loop); /* held back */
    while (loop->peers != NULL)
        peer_close(loop, loop->peers);
}

void
peer_bury(struct loop *loop)
{
    struct peer *peer, *next, *kept = NULL;

    for (peer = loop->dead_peers; peer != NULL; peer = next) {
        next = peer->next_dead;
        if (peer->is_woken) { /* the list of woken ones still has it */
            peer->next_dead = kept;
            kept = peer;
            continue;
        }
        mem_free(peer);
    }
    loop->dead_peers = kept;
}
