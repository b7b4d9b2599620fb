/*
 * runner.h - a thread that runs the turns of some workers.
 *
 * There are as many runners as workers. balancer.h assigns the workers; a
 * runner without any sleeps. Sets of workers are bitmaps.
 */
#ifndef SYSTEM_OS_THREADS_RUNNER_H
#define SYSTEM_OS_THREADS_RUNNER_H

#include "system/os/loop/loop_inside.h"

/* On a shared thread, the alarm expires in a turn only after the first of
 * these, and at the second at the latest. That turn may be holding up other
 * workers. */
enum { RUNNER_LONG_US = 1000, RUNNER_SLOW_US = 4000 };

struct runner {
    /* Shared with the balancer. */
    alignas(64) _Atomic uint64_t assigned;
    _Atomic uint64_t held;    /* those of `assigned` that it has taken over */
    _Atomic uint64_t running; /* the worker whose turn it is, or 0 */
    _Atomic uint64_t turn_us; /* when that turn began */
    _Atomic bool is_overloaded;
    pid_t id;
    clockid_t clock; /* of its CPU time */
    int bell_fd;     /* wakes it */
    int alarm_fd;    /* expires during a slow turn, if the thread is shared */

    struct loops *all;
    pthread_t thread;
    struct batch *batch;
    struct yield_budget yield;
    struct wait_set set; /* the bell; the links and epoll sets of `watched` */
    uint64_t watched;
    struct epoll_event events[LOOP_EVENTS_MAX]; /* of this round */
    int event_count;
    bool has_talked; /* this round has used a link */
    uint64_t now_us;
    int64_t tick_ms;
    uint64_t alarm_us; /* 0: it is off */
    int64_t due_ms[LOOP_WORKERS_MAX];
    /* The period in which its load is measured. */
    uint64_t period_us, cpu_us; /* as it began */
    uint64_t queued_us;         /* for a core, in total, when last read */
    uint64_t spent_us[LOOP_WORKERS_MAX], all_spent_us;
    uint32_t rounds;
    bool is_quiet; /* the last period had few rounds */
};

/* Return false, with errno, without descriptors. Deinit it in either case. */
WARN_UNUSED bool runner_init(struct runner *runner, struct loops *all);
void runner_deinit(struct runner *runner);
/* On its own thread: run until all workers have ended. */
void runner_run(struct runner *runner);

#endif
