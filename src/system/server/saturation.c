/*
 * A worker that waits for a core, or under a CPU quota, has no time left
 * either. This thread's wait stands for that of all.
 */
#include "system/server/saturation.h"

#include "system/os/process/clock.h"
#include "system/os/process/process.h"

#include <time.h>

/* Below 100, because a saturated primary also waits for its followers. */
enum { SATURATED_PERCENT = 75 };

/* Worker 0 may have moved to another thread, whose total is lower. */
static uint64_t
advance(uint64_t *total, uint64_t now)
{
    uint64_t rise = now - min_u64(now, *total);

    *total = now;
    return rise;
}

bool
saturation_measure(struct saturation *saturation, const struct loops *loops,
                   uint32_t workers)
{
    int64_t now_ms = clock_mono_ms();
    uint64_t length_us = (uint64_t)(now_ms - saturation->measured_ms) * 1000;
    uint64_t busy_us =
        advance(&saturation->cpu_us, clock_cpu_us(CLOCK_THREAD_CPUTIME_ID));

    for (uint32_t i = 0; i < workers; i++)
        busy_us = max_u64(busy_us,
                          loops_busy_us(loops, i, &saturation->worker_us[i]));
    busy_us += advance(&saturation->queued_us, process_thread_queued_us());
    saturation->measured_ms = now_ms;
    return busy_us > length_us / 100 * SATURATED_PERCENT;
}
