/*
 * thread_plan.h - decide which thread runs which workers. No I/O.
 *
 * With N threads in use, worker i runs on thread i % N. N is a power of two, or
 * the number of workers.
 */
#ifndef SYSTEM_OS_THREADS_THREAD_PLAN_H
#define SYSTEM_OS_THREADS_THREAD_PLAN_H

#include "base/base.h"

enum {
    THREAD_PLAN_SPLIT_PERCENT = 75, /* of a core, on a shared thread */
    THREAD_PLAN_GATHER_PERCENT =
        55, /* the most for workers that are to share */
};

/* Return the fewest threads for workers that use these percentages of a core.
 */
uint32_t thread_plan_count(const double *percents, uint32_t workers);

/* Fill `plan` with a bitmap of workers for each of `workers` threads, of which
 * `count` get any. `running` has the bit of each thread's present turn, or 0.
 * If all threads are used, each keeps that worker, whose turn may be long. */
void thread_plan_make(uint64_t *plan, const uint64_t *running, uint32_t workers,
                      uint32_t count);

#endif
