/*
 * Real loops and runners pass one token around, while their workers change
 * threads. It travels through inboxes, over links, and by way of another
 * thread.
 *
 * No long wait times out here, so a lost wake-up stops the token for good. The
 * test stands in for the balancer, and makes a new plan after every few hops.
 */
#define balancer_start unused_start
#define balancer_stop unused_stop
#include "system/os/threads/balancer.c" /* NOLINT(bugprone-suspicious-include) */
#undef balancer_start
#undef balancer_stop

#include "base/err.h"
#include "base/hash.h"
#include "support/listen.h"
#include "support/plain.h"

#include <arpa/inet.h>
#include <semaphore.h>

enum { WORKERS = 4, PLANS = 600, HANG_S = 120, REDIAL_HOPS = 40 };

struct message {
    struct message *next;
};

struct worker {
    uint32_t index;
    struct link *link; /* to this node's own bus */
    bool is_connected, must_send;
};

static struct plain tally;
static struct worker workers[WORKERS];
static struct loops *loops;
static uint16_t port;
static struct message token;
static uint64_t hops; /* belongs to the holder of the token */
static sem_t has_hopped, is_outside;
static _Atomic bool stays_inside = true, is_over;
static _Atomic uint64_t bells;

int
epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms)
{
    return epoll_pwait(fd, events, count, timeout_ms > 1 ? -1 : timeout_ms,
                       NULL);
}

int
eventfd_write(int fd, eventfd_t value)
{
    for (uint32_t i = 0; i < WORKERS; i++)
        if (fd == loops->loops[i].inbox.event_fd) bells++;
    return write(fd, &value, sizeof(value)) < 0 ? -1 : 0;
}

/* ---- The token ---- */

static void
post_token(void)
{
    uint32_t to = (uint32_t)(hash_mix(++hops, 1) % WORKERS);

    (void)sem_post(&has_hopped);
    (void)loops_post(loops, to, &token); /* it fails after the stop */
}

void
worker_deliver(struct worker *worker, struct message *message)
{
    uint64_t way = stays_inside ? 0 : hash_mix(hops, 2) % 3;

    ASSERT(message == &token);
    if (way == 0) post_token();
    if (way == 1) worker->must_send = true;
    if (way == 2) (void)sem_post(&is_outside);
}

/* A socket orders nothing for ThreadSanitizer, so the token comes back from a
 * link through an atomic. */
static _Atomic uint64_t sent_hops;

void
worker_bus_input(struct worker *worker, struct link *link, struct bytes bytes)
{
    (void)worker;
    (void)link;
    ASSERT(bytes.size == 1);
    hops = sent_hops;
    post_token();
}

static void *
carry_outside(void *unused)
{
    while (sem_wait(&is_outside) == 0 && !is_over)
        post_token();
    return unused;
}

/* ---- The rest of the fake node ---- */

static struct link *
new_link(bool is_caller)
{
    static const struct link_ring ring = {.name = "test"};
    static const uint8_t nonce[LINK_NONCE_BYTES];
    struct link *link = mem_must_zero(sizeof(*link));

    link_init(link, &ring, is_caller, NULL, nonce, 0);
    return link;
}

/* Links are replaced now and then, so that events can name a freed one. */
void
worker_turn_end(struct worker *worker)
{
    if (!worker->must_send) return;
    if (worker->link == NULL) {
        worker->link = new_link(true);
        loops_bus_connect(loops, worker->index, worker->link, "127.0.0.1",
                          port);
    }
    if (!worker->is_connected) return;
    worker->must_send = false;
    buf_must_add(&worker->link->out, "x", 1);
    loops_bus_wake(loops, worker->index, worker->link);
    if (hops % REDIAL_HOPS == 0) link_break(worker->link, "replaced");
    sent_hops = hops;
}

struct link *
worker_bus_accept(struct worker *worker, const char *address, bool is_loopback)
{
    (void)worker;
    (void)address;
    return is_loopback ? new_link(false) : NULL;
}

void
worker_bus_connected(struct worker *worker, struct link *link)
{
    worker->is_connected = link == worker->link;
}

void
worker_bus_closed(struct worker *worker, struct link *link)
{
    if (link == worker->link) {
        worker->link = NULL;
        worker->is_connected = false;
    }
    link_deinit(link);
    mem_free(link);
}

int64_t
worker_deadline_ms(const struct worker *worker)
{
    return worker->must_send && worker->link == NULL ? 0 : INT64_MAX;
}

struct worker *
node_worker(const struct node *node, uint32_t index)
{
    (void)node;
    workers[index].index = index;
    return &workers[index];
}

struct message **
message_link(struct message *message)
{
    return &message->next;
}

void
message_free(struct message *message)
{
    ASSERT(message == &token);
}

int64_t
worker_turn(struct worker *worker, int64_t now_ms, uint64_t host_us)
{
    (void)worker;
    (void)now_ms;
    return (int64_t)(host_us / 1000);
}

void
worker_was_busy(struct worker *worker, int64_t busy_ms)
{
    (void)worker;
    (void)busy_ms;
}

void
worker_seed_resolved(struct worker *worker, uint32_t seed,
                     const struct member_ip *addresses, uint32_t count)
{
    (void)worker;
    (void)addresses;
    (void)seed;
    (void)count;
}

void
worker_tick(struct worker *worker, uint64_t rss_bytes)
{
    (void)worker;
    (void)rss_bytes;
}

static uint64_t
no_memory(void *self)
{
    (void)self;
    return 0;
}

/* ---- The balancer ---- */

static bool
await_hops(uint64_t count)
{
    struct timespec until = {.tv_sec = time(NULL) + HANG_S};

    while (sem_trywait(&has_hopped) == 0)
        continue;
    while (count > 0 && sem_timedwait(&has_hopped, &until) == 0)
        count--;
    return count == 0;
}

static void
one_thread_rings_no_bell(void)
{
    uint64_t before;

    post_token();
    PLAIN_CHECK(&tally, await_hops(100), "the token does not start");
    before = bells;
    PLAIN_CHECK(&tally, await_hops(1000), "the token has stopped");
    PLAIN_CHECK(&tally, bells == before, "an eventfd was written");
}

/* A plan without hops is replaced before the runners have all seen it. */
static void
no_wake_up_is_lost(struct balancer *balancer)
{
    stays_inside = false;
    for (uint32_t i = 0; i < PLANS && tally.failed == 0; i++) {
        assign(balancer, 1u << hash_mix(i, 3) % 3);
        PLAIN_CHECK(&tally, await_hops(hash_mix(i, 4) % 3 * 6),
                    "the token has stopped in plan %u", i);
    }
}

static void *
run_cases(void *balancer)
{
    PLAIN_CASE(&tally, one_thread_rings_no_bell());
    PLAIN_CASE(&tally, no_wake_up_is_lost(balancer));
    loops_stop(loops);
    return NULL;
}

struct balancer *balancer_start(struct loops *all);
void balancer_stop(struct balancer *balancer);

struct balancer *
balancer_start(struct loops *all)
{
    static struct balancer balancer;
    int code;

    balancer.all = all;
    assign(&balancer, 1);
    code = pthread_create(&balancer.thread, NULL, run_cases, &balancer);
    return code == 0 ? &balancer : NULL;
}

void
balancer_stop(struct balancer *balancer)
{
    (void)pthread_join(balancer->thread, NULL);
}

static bool
listen_on_loopback(void)
{
    struct socket_listener listener;
    union socket_end end;
    socklen_t size = sizeof(end);
    char why[256];

    if (socket_listen_tcp(&listener, "127.0.0.1", 0, 64, why) != ERR_OK ||
        getsockname(listener.fd, &end.any, &size) != 0)
        return false;
    port = ntohs(end.v4.sin_port);
    listener.is_bus = true;
    return loops_listen(loops, &listener) == ERR_OK;
}

int
main(void)
{
    const struct loop_hooks hooks = {.ticked = no_memory};
    int no_signals = eventfd(0, EFD_CLOEXEC);
    pthread_t outside;

    (void)sem_init(&has_hopped, 0, 0);
    (void)sem_init(&is_outside, 0, 0);
    if (loops_new(&loops, WORKERS, &hooks) != ERR_OK || !listen_on_loopback() ||
        pthread_create(&outside, NULL, carry_outside, NULL) != 0)
        return 1;
    PLAIN_CHECK(&tally, loops_run(loops, NULL, no_signals) == ERR_OK, "run");
    is_over = true;
    (void)sem_post(&is_outside);
    (void)pthread_join(outside, NULL);
    loops_free(loops);
    return plain_end(&tally);
}
