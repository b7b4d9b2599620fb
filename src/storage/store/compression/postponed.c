/* A circular buffer, which is allocated when memory first becomes tight. */
#include "storage/store/compression/postponed.h"

#include "base/memory.h"
#include "base/metrics.h"
#include "storage/store/state.h"

enum {
    COUNT_MAX = 8192,
    BYTES_MAX = 4 * 1024 * 1024,
    MAXMEMORY_SHARE = 128,
    BEHIND_SHARE = 4,
};

uint64_t
postponed_bytes(const struct store *store)
{
    return metric_get(&store->compression.postponed.bytes);
}

static uint64_t
most_bytes(const struct store *store)
{
    return min_u64(store->evictor.goal_bytes / MAXMEMORY_SHARE, BYTES_MAX);
}

bool
postponed_add(struct store *store, struct postponed_value value)
{
    struct postponed *queue = &store->compression.postponed;
    bool fits;

    lock_take(&queue->lock);
    fits = queue->count < COUNT_MAX &&
           queue->bytes + value.bytes <= most_bytes(store);
    if (fits) {
        if (queue->values == NULL)
            queue->values = mem_must_array(NULL, COUNT_MAX, sizeof(value));
        queue->values[(queue->first + queue->count) % COUNT_MAX] = value;
        metric_add(&queue->count, 1);
        metric_add(&queue->bytes, value.bytes);
    }
    lock_drop(&queue->lock);
    return fits;
}

uint32_t
postponed_take(struct store *store, struct postponed_value *values,
               uint32_t most, uint64_t bytes)
{
    struct postponed *queue = &store->compression.postponed;
    uint64_t taken_bytes = 0;
    uint32_t count = 0;

    lock_take(&queue->lock);
    while (count < min_u64(most, queue->count) && taken_bytes < bytes) {
        values[count] = queue->values[queue->first];
        taken_bytes += values[count++].bytes;
        queue->first = (queue->first + 1) % COUNT_MAX;
    }
    queue->count -= count;
    queue->bytes -= taken_bytes;
    lock_drop(&queue->lock);
    return count;
}

bool
postponed_is_behind(const struct store *store)
{
    return postponed_bytes(store) > most_bytes(store) / BEHIND_SHARE ||
           store->compression.postponed.count > COUNT_MAX / BEHIND_SHARE;
}
