/*
 * Runner 0 is the calling thread; the others are started by loops_run and
 * joined before it returns. What they share: the listeners (constant while
 * they run), the stop flag, each other's inboxes and connection counts.
 *
 * Stop: the flag is raised and all inboxes are rung. Each worker leaves the
 * listeners, closes what has nothing to send, and waits at most
 * LOOP_FLUSH_MS for the rest.
 */
#include "system/os/loop/loop_inside.h"

#include "base/err.h"
#include "base/memory.h"
#include "system/os/loop/batch.h"
#include "system/os/process/clock.h"
#include "system/os/process/crash.h"
#include "system/os/process/signals.h"
#include "system/os/threads/balancer.h"
#include "system/os/threads/runner.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

static void
loop_deinit(struct loop *loop)
{
    batch_free(loop->batch);
    inbox_deinit(&loop->inbox);
    if (loop->own.epoll_fd >= 0) (void)close(loop->own.epoll_fd);
    mem_free(loop->input);
    mem_free(loop->peer_input);
    mem_free(loop->load);
}

static bool
watch(struct loop *loop, struct source *source)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = source};

    if (source->type == SOURCE_INBOX) event.events |= EPOLLET;
    return epoll_ctl(loop->own.epoll_fd, EPOLL_CTL_ADD, source->fd, &event) ==
           0;
}

static int
loop_init(struct loop *loop, struct loops *all, uint32_t index)
{
    loop->all = all;
    loop->index = index;
    loop->now_ms = clock_mono_ms();
    handshake_init(loop);
    loop->input = mem_must(LOOP_LONG_INPUT_BYTES);
    loop->load = mem_must(sizeof(*loop->load));
    loop->own.epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (inbox_init(&loop->inbox, &loop->own) != ERR_OK ||
        loop->own.epoll_fd < 0) {
        return ERR_SYSTEM;
    }
    loop->inbox_source = (struct source){SOURCE_INBOX, loop->inbox.event_fd};
    return watch(loop, &loop->inbox_source) ? ERR_OK : ERR_SYSTEM;
}

/* For comparing the two by measurement and for tests of both. */
static bool
is_plain(void)
{
    const char *choice = getenv("KULA_LOOP");

    return choice != NULL && !strcmp(choice, "epoll");
}

/* Called by the resolver's thread. */
static void
ring(void *self, uint32_t worker)
{
    struct loops *all = self;

    inbox_ring(&all->loops[worker].inbox);
}

static uint64_t
descriptors_max(void)
{
    struct rlimit files;

    return getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : UINT64_MAX;
}

static bool
make_runners(struct loops *all)
{
    size_t size = all->worker_count * sizeof(struct runner);

    all->runners = mem_try_aligned(size, alignof(struct runner));
    ASSERT(all->runners != NULL);
    memset(all->runners, 0, size);
    while (all->runner_count < all->worker_count)
        if (!runner_init(&all->runners[all->runner_count++], all)) return false;
    all->live_workers = UINT64_MAX >> (64 - all->worker_count);
    /* If a thread cannot be started, the calling one stops all workers. */
    all->runners[0].assigned = all->live_workers;
    all->balancer_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return all->balancer_fd >= 0;
}

int
loops_new(struct loops **out, uint32_t worker_count,
          const struct loop_hooks *hooks)
{
    struct loops *all = mem_must_zero(sizeof(*all));
    size_t size = worker_count * sizeof(struct loop);
    uint32_t i;

    ASSERT(worker_count >= 1 && worker_count <= LOOP_WORKERS_MAX);
    *out = NULL;
    all->hooks = *hooks;
    all->balancer_fd = -1;
    all->descriptors_max = descriptors_max();
    all->has_batches = !is_plain() && batch_is_possible();
    all->loops = mem_try_aligned(size, alignof(struct loop));
    ASSERT(all->loops != NULL);
    memset(all->loops, 0, size);
    atomic_store(&all->keepalive_s, LOOP_KEEPALIVE_S);
    all->resolver = resolver_new(worker_count, ring, all);
    for (i = 0; i < worker_count; i++) {
        int err = loop_init(&all->loops[i], all, i);

        all->worker_count = i + 1;
        if (err == ERR_OK) continue;
        loops_free(all);
        return err;
    }
    if (worker_count > 1 && !make_runners(all)) {
        loops_free(all);
        return ERR_SYSTEM;
    }
    *out = all;
    return ERR_OK;
}

static void
close_listeners(struct loops *all)
{
    uint32_t i;

    for (i = 0; i < all->listening_count; i++) {
        (void)close(all->listening[i].source.fd);
    }
    all->listening_count = 0;
}

void
loops_free(struct loops *all)
{
    uint32_t i;

    if (all == NULL) return;
    resolver_free(all->resolver);
    for (i = 0; i < all->runner_count; i++)
        runner_deinit(&all->runners[i]);
    mem_free(all->runners);
    if (all->balancer_fd >= 0) (void)close(all->balancer_fd);
    for (i = 0; i < all->worker_count; i++)
        loop_deinit(&all->loops[i]);
    close_listeners(all);
    for (i = 0; i < LOOP_TLS_ROLES; i++)
        tls_context_free(all->tls_contexts[i]);
    mem_free(all->loops);
    mem_free(all);
}

int
loops_listen(struct loops *all, const struct socket_listener *listener)
{
    struct listening *listening;

    if (all->listening_count == SOCKET_LISTENERS_MAX) return ERR_LIMIT;
    listening = &all->listening[all->listening_count++];
    listening->listener = *listener;
    listening->source = (struct source){SOURCE_LISTENER, listener->fd};
    return ERR_OK;
}

const char *
loops_api(const struct loops *all)
{
    return all->has_batches ? "io_uring" : "epoll";
}

static void
open_reads(struct loop *loop)
{
    loop->reads = value_reads_new(!is_plain());
    if (loop->reads == NULL) return;
    loop->reads_source =
        (struct source){SOURCE_READS, value_reads_descriptor(loop->reads)};
    if (watch(loop, &loop->reads_source)) return;
    value_reads_free(loop->reads);
    loop->reads = NULL;
}

static void
begin_serving(struct loop *loop)
{
    if (loop->all->log_files != NULL) open_reads(loop);
    turn_listen(loop, true);
    loop->now_ms = clock_mono_ms();
}

static void
run_only_worker(struct loop *loop)
{
    if (loop->all->has_batches) loop->batch = batch_new();
    while (!turn_is_last(loop))
        turn_run(loop);
    turn_finish(loop);
}

/* The lists refer to what is freed here: last, and with no events left. */
static void
sweep(struct loop *loop)
{
    struct conn *conn;
    struct peer *peer;

    for (conn = loop->woken; conn != NULL; conn = conn->next_woken) {
        conn->is_woken = false;
    }
    loop->woken = NULL;
    conn_bury(loop);
    for (peer = loop->woken_peers; peer != NULL; peer = peer->next_woken) {
        peer->is_woken = false;
    }
    loop->woken_peers = NULL;
    peer_bury(loop);
}

static void *
thread_main(void *argument)
{
    struct runner *runner = argument;

    crash_thread_begin();
    signals_block();
    lock_take(&runner->all->start_lock);
    lock_drop(&runner->all->start_lock);
    runner_run(runner);
    crash_thread_end();
    return NULL;
}

static int
start_threads(struct loops *all, uint32_t *started)
{
    for (*started = 1; *started < all->worker_count; ++*started) {
        struct runner *runner = &all->runners[*started];
        int code = pthread_create(&runner->thread, NULL, thread_main, runner);

        if (code == 0) continue;
        errno = code;
        return ERR_SYSTEM;
    }
    return ERR_OK;
}

static bool
has_bus(const struct loops *all)
{
    uint32_t i;

    for (i = 0; i < all->listening_count; i++)
        if (all->listening[i].listener.is_bus) return true;
    return false;
}

int
loops_run(struct loops *all, struct node *node, int signal_fd)
{
    struct loop *first = &all->loops[0];
    struct watchdog *watchdog = NULL;
    struct balancer *balancer = NULL;
    uint32_t started = 1, i;
    int err = ERR_OK, kept;

    all->node = node;
    for (i = 0; i < all->worker_count; i++) {
        all->loops[i].worker = node_worker(node, i);
    }
    first->signal_source = (struct source){SOURCE_SIGNALS, signal_fd};
    if (!watch(first, &first->signal_source)) err = ERR_SYSTEM;
    lock_take(&all->start_lock);
    if (err == ERR_OK) err = start_threads(all, &started);
    if (err == ERR_OK && all->runners != NULL) {
        balancer = balancer_start(all);
        if (balancer == NULL) err = ERR_SYSTEM;
    }
    if (err == ERR_OK && has_bus(all)) {
        watchdog = watchdog_start(all);
        if (watchdog == NULL) err = ERR_SYSTEM;
    }
    kept = errno;
    if (err != ERR_OK)
        loops_stop(all);
    else if (all->hooks.started != NULL)
        all->hooks.started(all->hooks.self);
    for (i = 0; i < all->worker_count; i++)
        begin_serving(&all->loops[i]);
    lock_drop(&all->start_lock);
    if (all->runners != NULL)
        runner_run(&all->runners[0]);
    else
        run_only_worker(first);
    balancer_stop(balancer);
    for (i = 1; i < started; i++) {
        (void)pthread_join(all->runners[i].thread, NULL);
    }
    watchdog_stop(watchdog);
    for (i = 0; i < all->worker_count; i++)
        sweep(&all->loops[i]);
    /* The next server may start while this one frees its keys. */
    close_listeners(all);
    errno = kept;
    return err;
}

uint64_t
loops_busy_us(const struct loops *all, uint32_t worker, uint64_t *total_us)
{
    uint64_t before_us = *total_us;
    int64_t turn_ms = all->loops[worker].turn_ms;

    *total_us = all->loops[worker].cpu_us;
    if (turn_ms != 0) *total_us += (uint64_t)(clock_mono_ms() - turn_ms) * 1000;
    return *total_us - min_u64(before_us, *total_us);
}

void
loops_stop(struct loops *all)
{
    uint32_t i;

    atomic_store(&all->is_stopping, true);
    for (i = 0; i < all->worker_count; i++)
        inbox_ring(&all->loops[i].inbox);
}

void
loops_keepalive(struct loops *all, int64_t seconds)
{
    uint32_t i;

    atomic_store(&all->keepalive_s, seconds);
    for (i = 0; i < all->listening_count; i++) {
        if (all->listening[i].listener.is_unix) continue;
        socket_keepalive(all->listening[i].source.fd, seconds);
    }
}

bool
loops_post(struct loops *all, uint32_t to, struct message *message)
{
    ASSERT(to < all->worker_count);
    return inbox_put_message(&all->loops[to].inbox, message);
}

uint32_t
loops_idlest_worker(const struct loops *all)
{
    uint32_t best = 0;
    int64_t best_ms = 0;

    for (uint32_t i = all->worker_count; i-- > 0;) {
        int64_t turn_ms = atomic_load(&all->loops[i].turn_ms);

        if (turn_ms == 0) return i;
        if (turn_ms <= best_ms) continue;
        best = i;
        best_ms = turn_ms;
    }
    return best;
}

void
loops_wake(struct loops *all, uint32_t worker, struct session *session)
{
    struct loop *loop = &all->loops[worker];
    struct conn *conn = session->loop_data;

    /* NULL: woken while it is being opened or closed; it is looked at then. */
    if (conn == NULL || conn->is_woken) return;
    conn->is_woken = true;
    conn->next_woken = loop->woken;
    loop->woken = conn;
}

void
loops_read_from(struct loops *all, struct log_reads *files)
{
    all->log_files = files;
}

void
loops_read(struct loops *all, uint32_t worker, struct value_read *read)
{
    struct loop *loop = &all->loops[worker];

    if (loop->reads != NULL) {
        value_reads_add(loop->reads, read);
    } else {
        read->next = loop->read_now;
        loop->read_now = read;
    }
    loop->has_reads = loop->wants_reads = true;
}
