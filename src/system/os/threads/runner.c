/*
 * A runner with one worker waits in that worker's epoll set. With several, it
 * waits in a set of its own, and then gives a turn to each worker that has
 * events, news in its inbox or a deadline. That is a round.
 *
 * The runner's set has the workers' links, so a packet from another node costs
 * one epoll_wait. Clients are too many to move when a slow command begins. They
 * stay in their worker's set, which is nested in the runner's.
 *
 * A turn runs under its worker's turn_lock. Nobody waits for that lock: until
 * the previous runner has left, the new one tries again every millisecond.
 */
#include "system/os/threads/runner.h"

#include "base/thread_cache.h"
#include "system/os/loop/batch.h"
#include "system/os/process/clock.h"
#include "system/os/process/process.h"
#include "system/os/threads/thread_plan.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum {
    PERIOD_US = 25 * 1000,
    QUIET_US = 1000, /* between rounds, on average */
    RETRY_MS = 1,
    LOAD_EVENTS = 3, /* in one round; a lone write has fewer */
    PASSES_MAX = 4,  /* of a round, while its workers give each other news */
};

/* Events have a loop_tag(), without a source for a nested set; or this. */
#define BELL UINT64_MAX

bool
runner_init(struct runner *runner, struct loops *all)
{
    struct epoll_event bell = {EPOLLIN | EPOLLET, {.u64 = BELL}};

    runner->all = all;
    runner->bell_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    runner->alarm_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    runner->set.epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    return runner->bell_fd >= 0 && runner->alarm_fd >= 0 &&
           runner->set.epoll_fd >= 0 &&
           !epoll_ctl(runner->set.epoll_fd, EPOLL_CTL_ADD, runner->bell_fd,
                      &bell);
}

void
runner_deinit(struct runner *runner)
{
    if (runner->bell_fd >= 0) (void)close(runner->bell_fd);
    if (runner->alarm_fd >= 0) (void)close(runner->alarm_fd);
    if (runner->set.epoll_fd >= 0) (void)close(runner->set.epoll_fd);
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

static int64_t
now_ms(const struct runner *runner)
{
    return (int64_t)(runner->now_us / 1000);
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
    uint64_t before_us = runner->queued_us;

    runner->queued_us = max_u64(before_us, process_thread_queued_us());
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
    uint64_t cpu_us = clock_cpu_us(runner->clock);
    uint64_t spent_us = runner->all_spent_us;
    uint64_t length_us = runner->now_us - runner->period_us;
    uint64_t busy_us = cpu_us - runner->cpu_us;
    uint64_t most_us = length_us * THREAD_PLAN_SPLIT_PERCENT / 100;
    struct loops *all = runner->all;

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
    runner->all_spent_us = 0;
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

/* Only this runner moves links into its set. So if they are still there, no
 * other thread has run the worker since the wait, and their events are valid.
 */
static void
run_shared(struct runner *runner, struct loop *loop)
{
    bool has_links = loop->inbox.waits_in == &runner->set, has_more = false;
    struct epoll_event events[LOOP_EVENTS_MAX];
    int count = 0, more = 0;

    /* The alarm may have expired just before `running` was set. */
    runner->now_us = clock_mono_us();
    if (runner->alarm_us < runner->now_us + RUNNER_LONG_US)
        set_alarm(runner, RUNNER_SLOW_US);
    for (int i = 0; i < runner->event_count; i++) {
        struct epoll_event event = runner->events[i];
        uint64_t tag = event.data.u64;

        if (tag == BELL || tag % LOOP_WORKERS_MAX != loop->index) continue;
        event.data.ptr = (void *)(uintptr_t)(tag / LOOP_WORKERS_MAX);
        if (event.data.ptr == NULL)
            has_more = true;
        else if (has_links)
            events[count++] = event;
    }
    peer_move_all(loop, &runner->set);
    /* A held worker owes its clients this turn, even if news has caused it. */
    if (has_more || !has_links || loop->is_gathering)
        more = epoll_wait(loop->own.epoll_fd, events + count,
                          LOOP_EVENTS_MAX - count, 0);
    if (more > 0) count += more;
    /* All tick with their runner, so that an idle thread wakes only once. */
    if (loop->next_tick_ms < runner->tick_ms &&
        loop->next_tick_ms > now_ms(runner))
        loop->next_tick_ms = now_ms(runner);
    turn_serve(loop, events, count);
    runner->yield.events += (uint32_t)count;
    runner->has_talked |= loop->has_talked;
    runner->due_ms[loop->index] = loop->now_ms + turn_wait_ms(loop);
}

static void
run_locked(struct runner *runner, struct loop *loop, uint64_t own)
{
    bool is_shared = are_several(own);
    uint64_t began_us = runner->now_us;

    atomic_store_explicit(&runner->turn_us, began_us, memory_order_relaxed);
    atomic_store_explicit(&runner->running, UINT64_C(1) << loop->index,
                          memory_order_release);
    choose_listener(loop, loop == first_of(runner, own));
    loop->batch = runner->batch;
    if (is_shared) {
        run_shared(runner, loop);
    } else {
        peer_move_all(loop, &loop->own);
        turn_run(loop);
    }
    if (turn_is_last(loop)) end_worker(loop);
    runner->batch = loop->batch;
    loop->batch = NULL;
    atomic_store_explicit(&runner->running, 0, memory_order_relaxed);
    runner->now_us = clock_mono_us();
    runner->spent_us[loop->index] += runner->now_us - began_us;
    runner->all_spent_us += runner->now_us - began_us;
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
    /* Reading the CPU clock is a system call, which light load can spare. */
    if (runner->now_us - runner->period_us >= PERIOD_US &&
        runner->all_spent_us >= PERIOD_US / 5)
        end_period(runner);
}

/* ---- Rounds ---- */

static void
watch(struct runner *runner, uint64_t workers)
{
    for (uint64_t left = workers ^ runner->watched; left; left &= left - 1) {
        const struct loop *loop = first_of(runner, left);
        struct epoll_event event = {EPOLLIN, {.u64 = loop_tag(loop, NULL)}};
        int how = workers & left & -left ? EPOLL_CTL_ADD : EPOLL_CTL_DEL;

        if (!epoll_ctl(runner->set.epoll_fd, how, loop->own.epoll_fd, &event))
            runner->watched ^= left & -left;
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
    int64_t until_ms =
        runner->held == own ? runner->tick_ms : now_ms(runner) + RETRY_MS;

    if (own == 0) return -1;
    for (uint64_t left = runner->held; left != 0; left &= left - 1) {
        int64_t due_ms = runner->due_ms[__builtin_ctzll(left)];

        if (due_ms < until_ms) until_ms = due_ms;
    }
    return until_ms > now_ms(runner) ? (int)(until_ms - now_ms(runner)) : 0;
}

static uint64_t
with_news(const struct runner *runner)
{
    uint64_t workers = 0;

    for (uint64_t left = runner->held; left != 0; left &= left - 1)
        if (first_of(runner, left)->inbox.has_news) workers |= left & -left;
    return workers;
}

/* Return the workers that have events. */
static uint64_t
wait_for_events(struct runner *runner, int timeout_ms)
{
    uint64_t ready = 0;

    /* Under load, or if other nodes answer, the next round needs the alarm. */
    if (runner->is_quiet && !runner->has_talked && timeout_ms != 0)
        set_alarm(runner, 0);
    runner->has_talked = false;
    runner->set.is_asleep = timeout_ms != 0;
    runner->event_count =
        epoll_wait(runner->set.epoll_fd, runner->events, LOOP_EVENTS_MAX,
                   with_news(runner) != 0 ? 0 : timeout_ms);
    atomic_store_explicit(&runner->set.is_asleep, false, memory_order_relaxed);
    for (int i = 0; i < runner->event_count; i++) {
        uint64_t tag = runner->events[i].data.u64;

        /* Any worker may have been on another thread since its last turn. */
        if (tag == BELL)
            memset(runner->due_ms, 0, sizeof(runner->due_ms));
        else
            ready |= UINT64_C(1) << tag % LOOP_WORKERS_MAX;
    }
    runner->now_us = clock_mono_us();
    return ready;
}

static uint64_t
with_deadline(const struct runner *runner, uint64_t workers)
{
    for (uint64_t left = workers; left != 0; left &= left - 1) {
        if (runner->due_ms[__builtin_ctzll(left)] > now_ms(runner))
            workers &= ~(left & -left);
    }
    return workers;
}

/* Run `workers`, and then those that they give news. Under load, news waits for
 * the next round, whose events then share its packets. */
static void
run_turns(struct runner *runner, uint64_t workers, uint64_t own)
{
    uint32_t before = runner->yield.events;

    for (int pass = 0; pass < PASSES_MAX && workers != 0; pass++) {
        for (workers &= runner->held; workers != 0; workers &= workers - 1)
            run_turn(runner, workers, own);
        runner->event_count = 0;
        if (runner->yield.events - before >= LOAD_EVENTS) return;
        workers = with_news(runner);
    }
}

/* Requests come before background work, which has deadlines. */
static void
run_round(struct runner *runner, uint64_t own)
{
    uint64_t ready = wait_for_events(runner, wait_ms(runner, own)), due;

    runner->rounds++;
    if (now_ms(runner) >= runner->tick_ms) {
        runner->tick_ms = now_ms(runner) + LOOP_TICK_MS;
        memset(runner->due_ms, 0, sizeof(runner->due_ms));
        yield_tick(&runner->yield);
    }
    due = with_deadline(runner, runner->held & ~ready);
    run_turns(runner, ready | with_news(runner), own);
    run_turns(runner, with_deadline(runner, due), own);
    /* Links stay ready here until their worker's next thread has taken them. */
    if (ready & ~runner->held) (void)sched_yield();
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
