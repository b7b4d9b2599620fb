/*
 * usable_cores.h - how many cores the present load could use before its busiest
 * thread, or the machine, is saturated.
 */
#ifndef SERVER_USABLE_CORES_H
#define SERVER_USABLE_CORES_H

#include "base/base.h"

enum { USABLE_CORES_THREADS = 128 }; /* the oldest ones are measured */

/* All zero is the initial state. */
struct usable_cores {
    int64_t due_ms;
    double cores;
    struct thread_time {
        uint64_t id, ns;
    } threads[USABLE_CORES_THREADS];
};

/* Return at most `workers` and the CPU quota, which may be a fraction.
 * It is measured once a second. */
double usable_cores_get(struct usable_cores *usable, uint32_t workers);

#endif
