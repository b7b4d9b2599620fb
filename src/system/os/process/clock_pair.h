/*
 * clock_pair.h - reads the host's and the monotonic clock as of one moment.
 */
#ifndef SYSTEM_OS_PROCESS_CLOCK_PAIR_H
#define SYSTEM_OS_PROCESS_CLOCK_PAIR_H

#include "base/base.h"

#include <stdlib.h>

struct clock_pair {
    uint64_t wall_us;
    int64_t now_ms;
};

/* A preemption between the readings looks like a step of the host's clock. So a
 * difference other than the expected `offset_ms` must show twice in a row. */
static inline struct clock_pair
clock_pair_read(uint64_t (*wall_us)(void), int64_t (*mono_ms)(void),
                int64_t offset_ms)
{
    enum { READS_MAX = 4, ROUNDING_MS = 2 };
    struct clock_pair pair;

    for (int i = 0; i < READS_MAX; i++) {
        int64_t expected_ms = offset_ms;

        pair.wall_us = wall_us();
        pair.now_ms = mono_ms();
        offset_ms = (int64_t)(pair.wall_us / 1000) - pair.now_ms;
        if (llabs(offset_ms - expected_ms) <= ROUNDING_MS) break;
    }
    return pair;
}

#endif
