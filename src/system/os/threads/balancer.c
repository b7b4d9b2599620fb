/*
 * A thread that changes the number of runners in use:
 *
 *     a shared runner is overloaded      twice as many
 *     a turn holds up other workers      all
 *     the load of REVIEW_MS fits fewer   that many
 *
 * It takes no lock that a command can hold. While one runner has all workers,
 * it sleeps until that runner calls, or its alarm expires.
 */
#include "system/os/threads/balancer.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "system/os/disk/small_file.h"
#include "system/os/process/clock.h"
#include "system/os/process/signals.h"
#include "system/os/threads/runner.h"
#include "system/os/threads/thread_plan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    REVIEW_MS = 250,
    POLL_MS = 2,
    SLOW_CPU_US = 1000,        /* since the turn was seen to be long */
    SLOW_MOST_US = 100 * 1000, /* whatever the cause */
};

struct balancer {
    struct loops *all;
    pthread_t thread;
    int epoll_fd;
    uint32_t count, least; /* of runners in use */
    uint64_t now_us, planned_us, reviewed_us;
    uint64_t busy_us[LOOP_WORKERS_MAX]; /* of each worker, at reviewed_us */
    uint64_t slow_us[LOOP_WORKERS_MAX]; /* start of the last slow turn seen */
    uint64_t slow_cpu_us[LOOP_WORKERS_MAX]; /* its runner's CPU time then */
};

/* Return how many runners the load since the last call needs. */
static uint32_t
review(struct balancer *balancer)
{
    uint64_t passed_us = max_u64(balancer->now_us - balancer->reviewed_us, 1);
    double percents[LOOP_WORKERS_MAX];

    for (uint32_t i = 0; i < balancer->all->worker_count; i++) {
        percents[i] =
            100 *
            (double)loops_busy_us(balancer->all, i, &balancer->busy_us[i]) /
            (double)passed_us;
    }
    balancer->reviewed_us = balancer->now_us;
    return thread_plan_count(percents, balancer->all->worker_count);
}

static void
assign(struct balancer *balancer, uint32_t count)
{
    uint64_t plan[LOOP_WORKERS_MAX], running[LOOP_WORKERS_MAX] = {0};
    struct loops *all = balancer->all;
    uint32_t workers = all->worker_count;

    for (uint32_t i = 0; i < workers; i++)
        running[i] = all->runners[i].running;
    thread_plan_make(plan, running, workers, count);
    /* Take away first. A runner would not know the deadline that a later turn
     * on the previous one has set. */
    for (uint32_t i = 0; i < workers; i++)
        all->runners[i].assigned &= plan[i];
    for (uint32_t i = 0; i < workers; i++) {
        all->runners[i].assigned = plan[i];
        if (i < count || i < balancer->count)
            (void)eventfd_write(all->runners[i].bell_fd, 1);
    }
    /* A runner with one worker does not wait for its bell. */
    for (uint32_t i = 0; i < workers; i++)
        inbox_ring(&all->loops[i].inbox);
    balancer->count = count;
    balancer->planned_us = balancer->now_us = clock_mono_us();
    (void)review(balancer);
}

static void
change(struct balancer *balancer, uint32_t count, const char *reason)
{
    assign(balancer, count);
    log_line(LOG_LEVEL_DEBUG, "using %u of %u threads: %s", count,
             balancer->all->worker_count, reason);
}

/* Return false if the thread sleeps, as for a lock or the disk. A tracer, such
 * as strace, would stop further threads just as well. */
static bool
is_runnable(pid_t thread)
{
    char path[64], text[64];

    (void)snprintf(path, sizeof(path), "/proc/self/task/%d/stat", thread);
    return small_file_peek(path, text, sizeof(text)) &&
           (strstr(text, ") R ") || strstr(text, ") t "));
}

enum verdict { VERDICT_FINE, VERDICT_UNSURE, VERDICT_HOLDS_UP };

/* A thread that only waits for a core gains nothing from further threads. */
static enum verdict
judge(struct balancer *balancer, uint32_t index)
{
    const struct runner *runner = &balancer->all->runners[index];
    uint64_t own = runner->assigned & balancer->all->live_workers;
    uint64_t running = runner->running, began_us = runner->turn_us;
    uint64_t turn_us = began_us;
    bool is_settled = runner->held == own, is_slow;

    if (own == running) return VERDICT_FINE;
    /* A turn from before the plan may include a wait, and have no alarm. */
    if (!is_settled) turn_us = max_u64(turn_us, balancer->planned_us);
    if (running == 0 || balancer->now_us < turn_us + RUNNER_LONG_US)
        return is_settled ? VERDICT_FINE : VERDICT_UNSURE;
    if (balancer->slow_us[index] != turn_us) {
        balancer->slow_us[index] = turn_us;
        balancer->slow_cpu_us[index] = clock_cpu_us(runner->clock);
        return VERDICT_UNSURE;
    }
    if (balancer->now_us < turn_us + RUNNER_SLOW_US) return VERDICT_UNSURE;
    is_slow = clock_cpu_us(runner->clock) >=
                  balancer->slow_cpu_us[index] + SLOW_CPU_US ||
              balancer->now_us >= turn_us + SLOW_MOST_US ||
              !is_runnable(runner->id);
    /* The turn may have ended while this thread waited for a core. */
    return is_slow && runner->running != 0 && runner->turn_us == began_us
               ? VERDICT_HOLDS_UP
               : VERDICT_UNSURE;
}

/* Return how long to sleep, or -1 for no limit. */
static int
balance(struct balancer *balancer)
{
    struct loops *all = balancer->all;
    uint32_t workers = all->worker_count, count = balancer->count;
    enum verdict worst = VERDICT_FINE;
    bool is_overloaded = false;

    balancer->now_us = clock_mono_us();
    for (uint32_t i = 0; i < workers; i++) {
        enum verdict verdict = judge(balancer, i);

        if (verdict > worst) worst = verdict;
        is_overloaded |= atomic_exchange(&all->runners[i].is_overloaded, false);
    }
    if (worst == VERDICT_HOLDS_UP) {
        change(balancer, workers, "slow turn");
    } else if (is_overloaded && count < workers) {
        change(balancer, 2 * count < workers ? 2 * count : workers,
               "high load");
    } else if (count > balancer->least &&
               (balancer->now_us - balancer->reviewed_us) / 1000 >= REVIEW_MS) {
        uint32_t needed = review(balancer);

        if (needed < count) change(balancer, needed, "low load");
    }
    if (worst != VERDICT_FINE || balancer->count != count) return POLL_MS;
    return count > balancer->least ? REVIEW_MS : -1;
}

static void *
thread_main(void *argument)
{
    struct balancer *balancer = argument;
    struct epoll_event event;

    signals_block();
    lock_take(&balancer->all->start_lock);
    lock_drop(&balancer->all->start_lock);
    while (balancer->all->live_workers != 0)
        (void)epoll_wait(balancer->epoll_fd, &event, 1, balance(balancer));
    return NULL;
}

static bool
watch_runners(struct balancer *balancer)
{
    /* Edge-triggered, so none of them has to be read. */
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    const struct loops *all = balancer->all;
    int fd = balancer->epoll_fd = epoll_create1(EPOLL_CLOEXEC);

    if (fd < 0) return false;
    for (uint32_t i = 0; i < all->worker_count; i++) {
        if (epoll_ctl(fd, EPOLL_CTL_ADD, all->runners[i].alarm_fd, &event) != 0)
            return false;
    }
    return epoll_ctl(fd, EPOLL_CTL_ADD, all->balancer_fd, &event) == 0;
}

static void
balancer_free(struct balancer *balancer)
{
    if (balancer->epoll_fd >= 0) (void)close(balancer->epoll_fd);
    mem_free(balancer);
}

struct balancer *
balancer_start(struct loops *all)
{
    struct balancer *balancer = mem_must_zero(sizeof(*balancer));
    const char *choice = getenv("KULA_THREADS");
    int code;

    balancer->all = all;
    balancer->least =
        choice != NULL && !strcmp(choice, "all") ? all->worker_count : 1;
    assign(balancer, balancer->least);
    code = watch_runners(balancer)
               ? pthread_create(&balancer->thread, NULL, thread_main, balancer)
               : errno;
    if (code == 0) return balancer;
    balancer_free(balancer);
    errno = code;
    return NULL;
}

void
balancer_stop(struct balancer *balancer)
{
    if (balancer == NULL) return;
    (void)eventfd_write(balancer->all->balancer_fd, 1);
    (void)pthread_join(balancer->thread, NULL);
    balancer_free(balancer);
}
