/*
 * usable_cores.h - how many cores the present load could use before its busiest
 * worker, or the machine, is saturated.
 */
#ifndef SYSTEM_SERVER_USABLE_CORES_H
#define SYSTEM_SERVER_USABLE_CORES_H

#include "system/os/loop/loop.h"

/* All zero is the initial state. */
struct usable_cores {
    int64_t due_ms;
    double cores;
    uint64_t process_us, worker_us[LOOP_WORKERS_MAX]; /* CPU time so far */
};

/* Return at most `workers` and the CPU quota, which may be a fraction.
 * It is measured once a second. */
double usable_cores_get(struct usable_cores *usable, const struct loops *loops,
                        uint32_t workers);

#endif
