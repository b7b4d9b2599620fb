/*
 * The figure is the CPU time of the process over that of its busiest worker. A
 * thread says nothing, because workers share one only while it has time left.
 */
#include "system/server/usable_cores.h"

#include "system/os/process/cgroup.h"
#include "system/os/process/clock.h"
#include "system/os/process/process.h"

#include <time.h>

enum { PERIOD_MS = 1000 };

static double
measure(struct usable_cores *usable, const struct loops *loops,
        uint32_t workers, double limit)
{
    uint64_t all_us =
        clock_cpu_us(CLOCK_PROCESS_CPUTIME_ID) - usable->process_us;
    uint64_t most_us = 0;

    usable->process_us += all_us;
    for (uint32_t i = 0; i < workers; i++)
        most_us =
            max_u64(most_us, loops_busy_us(loops, i, &usable->worker_us[i]));
    if ((double)all_us >= limit * (double)most_us) return limit;
    return all_us > most_us ? (double)all_us / (double)most_us : 1;
}

double
usable_cores_get(struct usable_cores *usable, const struct loops *loops,
                 uint32_t workers)
{
    int64_t now_ms = clock_mono_ms();

    if (now_ms >= usable->due_ms) {
        uint64_t quota =
            cgroup_read("/proc/self/cgroup", "/sys/fs/cgroup").millicores;
        uint64_t threads =
            workers > 1 ? min_u64(workers, process_core_count()) : 1;
        double limit = (double)min_u64(threads * 1000, quota) / 1000;

        usable->due_ms = now_ms + PERIOD_MS;
        usable->cores =
            limit > 1 ? measure(usable, loops, workers, limit) : limit;
    }
    return usable->cores;
}
