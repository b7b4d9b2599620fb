/*
 * saturation.h - whether the busiest worker has any time left.
 */
#ifndef SYSTEM_SERVER_SATURATION_H
#define SYSTEM_SERVER_SATURATION_H

#include "system/os/loop/loop.h"

/* All zero is the initial state. */
struct saturation {
    int64_t measured_ms;
    uint64_t cpu_us, queued_us; /* of the measuring thread, so far */
    uint64_t worker_us[LOOP_WORKERS_MAX];
};

/* Judge the time since the last call. Call it from worker 0. */
bool saturation_measure(struct saturation *saturation,
                        const struct loops *loops, uint32_t workers);

#endif
