#include "system/server/memory_watch.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "node/services/service/api.h"
#include "system/os/process/process.h"

#include <inttypes.h>

enum { STEPS = 256 }; /* measurements, until the limit is reached */

uint64_t
memory_watch_measure(void)
{
    struct process_use use;

    process_use(&use);
    return use.rss_bytes - use.file_bytes;
}

static bool
is_due(struct memory_watch *watch, uint64_t limit)
{
    uint64_t live = mem_live_bytes(), next = watch->next_live_bytes;

    if (limit == 0 || live < next ||
        !atomic_compare_exchange_strong(&watch->next_live_bytes, &next,
                                        live + limit / STEPS))
        return false;
    return memory_watch_measure() >= limit / 10 * 9 &&
           atomic_exchange(&watch->next_live_bytes, UINT64_MAX) != UINT64_MAX;
}

void
memory_watch_load(struct memory_watch *watch, uint64_t limit, uint64_t percent)
{
    if (!is_due(watch, limit)) return;
    log_line(LOG_LEVEL_WARNING,
             "After %" PRIu64 " %% of its commit log, this node uses 90 %% of "
             "its memory limit of %" PRIu64 " MiB, and may be killed. If so, "
             "restore the earlier limit, lower maxmemory in the running ring, "
             "run BGREWRITEAOF on each node, and then lower the limit. A cache "
             "can delete its log instead.",
             percent, limit >> 20);
}

void
memory_watch_refill(struct memory_watch *watch, struct node *node)
{
    uint64_t limit = node_shared(node)->facts.memory_limit_bytes;
    const struct ring *ring = node_ring(node);

    if (ring == NULL || node_shared(node)->loading.is_on ||
        !ring_is_joined(ring) || ring_view(ring)->unsettled == 0 ||
        !is_due(watch, limit))
        return;
    log_line(LOG_LEVEL_WARNING,
             "While it fetches its copies, this node uses 90 %% of its memory "
             "limit of %" PRIu64 " MiB, and may be killed. If so, raise the "
             "limit. To lower it again, first lower maxmemory in the running "
             "ring, delete any keys above that, and run BGREWRITEAOF on each "
             "node that has a log.",
             limit >> 20);
}
