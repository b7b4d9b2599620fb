/*
 * A runner with one worker waits in that worker's epoll set. With several, it
 * waits in an epoll set of their epoll sets, and then gives a turn to each that
 * has events or a deadline. That is a round.
 *
 * A turn runs under its worker's turn_lock. Nobody waits for that lock: until
 * the previous runner has left, the new one tries again every millisecond.
 */
#include "os/threads/runner.h"

#include "base/thread_cache.h"
#include "os/loop/batch.h"
#include "os/process/clock.h"
#include "os/threads/thread_plan.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum {
    PERIOD_US = 25 * 1000,
    ALARM_US = RUNNER_SLOW_US + 2000, /* so it is set every 2 ms at most */
    QUIET_US = 1000,                  /* between rounds, on average */
    RETRY_MS = 1,
};

bool
runner_init(struct runner *runner, struct loops *all)
{
    struct epoll_event bell = {.events = EPOLLIN | EPOLLET};

    runner->all = all;
    runner->bell_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    runner->alarm_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    runner->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    return runner->bell_fd >= 0 && runner->alarm_fd >= 0 &&
           runner->epoll_fd >= 0 &&
           !epoll_ctl(runner->epoll_fd, EPOLL_CTL_ADD, runner->bell_fd, &bell);
}

void
runner_deinit(struct runner *runner)
{
    if (runner->bell_fd >= 0) (void)close(runner->bell_fd);
    if (runner->alarm_fd >= 0) (void)close(runner->alarm_fd);
    if (runner->epoll_fd >= 0) (void)close(runner->epoll_fd);
}

static struct loop *
first_of(const struct runner *runner, uint64_t workers)
{
    return &runner->all->loops[__builtin_ctzll(workers)];
}

static bool
are_several(uint64_t workers)
{
    return (workers & (workers - 1)) != 0;
}

static uint64_t
wanted(const struct runner *runner)
{
    return runner->assigned & runner->all->live_workers;
}

/* ---- What the balancer is told ---- */

/* 0 turns it off. */
static void
set_alarm(struct runner *runner, long after_us)
{
    const struct itimerspec time = {.it_value.tv_nsec = after_us * 1000};

    if (after_us == 0 && runner->alarm_us == 0) return;
    runner->alarm_us = after_us > 0 ? runner->now_us + (uint64_t)after_us : 0;
    (void)timerfd_settime(runner->alarm_fd, 0, &time, NULL);
}

static void
ask_for_threads(struct runner *runner)
{
    runner->is_overloaded = true;
    (void)eventfd_write(runner->all->balancer_fd, 1);
}

/* Return how long this thread has waited for a core since the last call, or 0
 * if the kernel does not say. */
static uint64_t
take_queued_us(struct runner *runner)
{
    int fd = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
    uint64_t before_us = runner->queued_us;
    char text[64] = "";

    if (fd < 0) return 0;
    if (read(fd, text, sizeof(text) - 1) > 0)
        runner->queued_us =
            strtoull(text + strcspn(text, " "), NULL, 10) / 1000;
    (void)close(fd);
    return runner->queued_us - before_us;
}

/* Divide the thread's CPU time among its workers, by the length of their turns.
 *
 * A thread can be saturated with little CPU time, if the disk, interrupts or a
 * hypervisor take the rest. More threads cure that, but not a wait for a core.
 */
static void
end_period(struct runner *runner)
{
    uint64_t cpu_us = clock_cpu_us(runner->clock), spent_us = 0;
    uint64_t length_us = runner->now_us - runner->period_us;
    uint64_t busy_us = cpu_us - runner->cpu_us;
    uint64_t most_us = length_us * THREAD_PLAN_SPLIT_PERCENT / 100;
    struct loops *all = runner->all;

    for (uint32_t i = 0; i < all->worker_count; i++)
        spent_us += runner->spent_us[i];
    for (uint32_t i = 0; spent_us > 0 && i < all->worker_count; i++) {
        if (runner->spent_us[i] == 0) continue;
        all->loops[i].cpu_us += busy_us * runner->spent_us[i] / spent_us;
        runner->spent_us[i] = 0;
    }
    if (are_several(runner->watched) && length_us >= PERIOD_US &&
        (busy_us > most_us ||
         (spent_us > most_us && spent_us - most_us > take_queued_us(runner))))
        ask_for_threads(runner);
    runner->is_quiet = runner->rounds < length_us / QUIET_US;
    runner->rounds = 0;
    runner->cpu_us = cpu_us;
    runner->period_us = runner->now_us;
}

/* ---- Turns ---- */

/* Runners stay until the last worker has ended, because the kernel cancels the
 * disk reads of a thread that exits. */
static void
end_worker(struct loop *loop)
{
    struct loops *all = loop->all;

    turn_finish(loop);
    all->live_workers &= ~(UINT64_C(1) << loop->index);
    for (uint32_t i = 0; i < all->worker_count; i++)
        (void)eventfd_write(all->runners[i].bell_fd, 1);
}

/* EPOLLEXCLUSIVE does not work through nested epoll sets, so a new connection
 * would cost a turn of each worker that listens. */
static void
choose_listener(struct loop *loop, bool is_chosen)
{
    if (loop->skips_listeners != is_chosen || loop->is_stopping) return;
    loop->skips_listeners = !is_chosen;
    turn_listen(loop, is_chosen);
}

static void
run_locked(struct runner *runner, struct loop *loop, uint64_t own)
{
    bool is_shared = are_several(own);
    uint64_t began_us = runner->now_us;

    atomic_store_explicit(&runner->turn_us, began_us, memory_order_relaxed);
    atomic_store_explicit(&runner->running, UINT64_C(1) << loop->index,
                          memory_order_release);
    if (is_shared && runner->alarm_us < began_us + RUNNER_SLOW_US) {
        runner->turn_cpu_us = clock_cpu_us(runner->clock);
        set_alarm(runner, ALARM_US);
    }
    choose_listener(loop, loop == first_of(runner, own));
    loop->batch = runner->batch;
    runner->yield.events += turn_run(loop, is_shared);
    if (turn_is_last(loop))
        end_worker(loop);
    else if (is_shared)
        runner->due_ms[loop->index] = loop->now_ms + turn_wait_ms(loop);
    runner->batch = loop->batch;
    loop->batch = NULL;
    atomic_store_explicit(&runner->running, 0, memory_order_relaxed);
    runner->now_us = clock_mono_us();
    runner->spent_us[loop->index] += runner->now_us - began_us;
}

/* Run the first of `workers`, unless the runner's workers are no longer `own`.
 */
static void
run_turn(struct runner *runner, uint64_t workers, uint64_t own)
{
    struct loop *loop = first_of(runner, workers);

    if (wanted(runner) != own) return;
    if (!lock_try(&loop->turn_lock)) {
        runner->held &= ~(UINT64_C(1) << loop->index);
        return;
    }
    if (wanted(runner) == own) run_locked(runner, loop, own);
    lock_drop(&loop->turn_lock);
    if (runner->now_us - runner->period_us >= PERIOD_US) end_period(runner);
}

/* ---- Rounds ---- */

static void
watch(struct runner *runner, uint64_t workers)
{
    for (uint64_t left = workers ^ runner->watched; left; left &= left - 1) {
        struct epoll_event event = {EPOLLIN, {.u64 = left & -left}};
        int how = workers & event.data.u64 ? EPOLL_CTL_ADD : EPOLL_CTL_DEL;

        if (epoll_ctl(runner->epoll_fd, how, first_of(runner, left)->epoll_fd,
                      &event) == 0)
            runner->watched ^= event.data.u64;
        else
            ask_for_threads(runner); /* one worker needs no watching */
    }
}

/* What a sleeping thread keeps would count against maxmemory. */
static void
release_memory(struct runner *runner)
{
    if (runner->batch != NULL) batch_rest(runner->batch);
    mem_flush_thread();
}

static void
take_over(struct runner *runner, uint64_t own)
{
    uint64_t held = 0;

    end_period(runner);
    for (uint64_t left = own; left != 0; left &= left - 1) {
        const struct loop *loop = first_of(runner, left);

        if (!lock_is_taken(&loop->turn_lock)) held |= left & -left;
        if (!(runner->watched & runner->held & left & -left))
            runner->due_ms[loop->index] = 0;
    }
    watch(runner, are_several(own) ? held : 0);
    set_alarm(runner, 0);
    runner->held = held;
    if (own == 0) release_memory(runner);
}

static int
wait_ms(const struct runner *runner, uint64_t own)
{
    int64_t now_ms = (int64_t)(runner->now_us / 1000);
    int64_t until_ms = now_ms + (runner->held == own ? LOOP_TICK_MS : RETRY_MS);

    if (own == 0) return -1;
    for (uint64_t left = runner->held; left != 0; left &= left - 1) {
        int64_t due_ms = runner->due_ms[__builtin_ctzll(left)];

        if (due_ms < until_ms) until_ms = due_ms;
    }
    return until_ms > now_ms ? (int)(until_ms - now_ms) : 0;
}

/* Return the workers that have events. */
static uint64_t
wait_for_events(struct runner *runner, int timeout_ms)
{
    struct epoll_event events[LOOP_WORKERS_MAX + 1];
    uint64_t ready = 0;
    int count;

    /* Otherwise the next round postpones the alarm in time. */
    if (runner->is_quiet && timeout_ms != 0) set_alarm(runner, 0);
    count = epoll_wait(runner->epoll_fd, events, ARRAY_LEN(events), timeout_ms);
    for (int i = 0; i < count; i++)
        ready |= events[i].data.u64;
    runner->now_us = clock_mono_us();
    return ready;
}

static void
run_round(struct runner *runner, uint64_t own)
{
    uint64_t ready = wait_for_events(runner, wait_ms(runner, own));

    runner->rounds++;
    for (uint64_t left = runner->held; left != 0; left &= left - 1) {
        if ((ready & left & -left) || runner->due_ms[__builtin_ctzll(left)] <=
                                          (int64_t)(runner->now_us / 1000))
            run_turn(runner, left, own);
    }
    if (runner->now_us >= runner->tick_us) {
        runner->tick_us = runner->now_us + (uint64_t)LOOP_TICK_MS * 1000;
        yield_tick(&runner->yield);
    }
    if (ready != 0) turn_yield(&runner->yield);
}

void
runner_run(struct runner *runner)
{
    uint64_t before = 0;

    runner->id = gettid();
    (void)pthread_getcpuclockid(pthread_self(), &runner->clock);
    runner->period_us = runner->now_us = clock_mono_us();
    runner->cpu_us = clock_cpu_us(runner->clock);
    if (runner->all->has_batches) runner->batch = batch_new();
    while (runner->all->live_workers != 0) {
        uint64_t own = wanted(runner);

        if (own != before || own != runner->held) take_over(runner, own);
        before = own;
        if (runner->held != 0 && !are_several(own))
            run_turn(runner, own, own);
        else
            run_round(runner, own);
    }
    batch_free(runner->batch);
}
