/*
 * The figure is the CPU time of all threads over that of the busiest. Without
 * the kernel's scheduler statistics, the load is taken to be even.
 */
#include "server/usable_cores.h"

#include "os/cgroup.h"
#include "os/clock.h"
#include "os/process.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PERIOD_MS = 1000 };

/* Return 0 if the time is unknown. */
static uint64_t
read_ns(uint64_t id)
{
    char path[64], text[32] = "";
    ssize_t size;
    int fd;

    (void)snprintf(path, sizeof(path), "/proc/self/task/%" PRIu64 "/schedstat",
                   id);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    size = read(fd, text, sizeof(text) - 1);
    (void)close(fd);
    return size > 0 ? strtoull(text, NULL, 10) : 0;
}

static double
measure(struct usable_cores *usable, double limit)
{
    DIR *tasks = opendir("/proc/self/task");
    const struct dirent *entry;
    uint64_t all_ns = 0, most_ns = 0;
    uint32_t count = 0;

    if (tasks == NULL) return limit;
    while (count < USABLE_CORES_THREADS && (entry = readdir(tasks)) != NULL) {
        struct thread_time now = {.id = strtoull(entry->d_name, NULL, 10)};
        struct thread_time last = usable->threads[count];

        if (now.id == 0) continue;
        now.ns = read_ns(now.id);
        usable->threads[count++] = now;
        if (now.id != last.id || last.ns == 0 || now.ns < last.ns) continue;
        all_ns += now.ns - last.ns;
        most_ns = max_u64(most_ns, now.ns - last.ns);
    }
    (void)closedir(tasks);
    if ((double)all_ns >= limit * (double)most_ns) return limit;
    return (double)all_ns / (double)most_ns;
}

double
usable_cores_get(struct usable_cores *usable, uint32_t workers)
{
    int64_t now_ms = clock_mono_ms();

    if (now_ms >= usable->due_ms) {
        uint64_t quota =
            cgroup_read("/proc/self/cgroup", "/sys/fs/cgroup").millicores;
        uint64_t threads =
            workers > 1 ? min_u64(workers, process_core_count()) : 1;
        double limit = (double)min_u64(threads * 1000, quota) / 1000;

        usable->due_ms = now_ms + PERIOD_MS;
        usable->cores = limit > 1 ? measure(usable, limit) : limit;
    }
    return usable->cores;
}
