/*
 * Measure the store's memory: the overhead that room.h counts beside the
 * data (overhead.h), and the figures for INFO.
 */
#include "storage/store/eviction/measure.h"

#include "base/memory.h"
#include "storage/store/eviction/overhead.h"
#include "storage/store/store.h"

int64_t
store_data_bytes(const struct store *store)
{
    return data_bytes(store);
}

int64_t
store_used_bytes(const struct store *store)
{
    return used_bytes(store);
}

void
store_note_memory(struct store *store, uint64_t host_bytes,
                  uint64_t buffer_bytes)
{
    struct overhead *overhead = &store->evictor.overhead;

    overhead->host_bytes = host_bytes;
    overhead->buffer_bytes = max_u64(overhead->buffer_bytes, buffer_bytes);
}

void
store_note_feeds(struct store *store, uint64_t bytes)
{
    struct overhead *overhead = &store->evictor.overhead;

    overhead->feed_bytes = max_u64(overhead->feed_bytes, bytes);
}

uint64_t
store_feed_budget(const struct store *store)
{
    const struct overhead *overhead = &store->evictor.overhead;

    /* Without a sample, nothing is known to be short. */
    return overhead->host_bytes > 0 && overhead->rest_bytes > 0
               ? overhead->feed_budget
               : UINT64_MAX;
}

/* The allocated bytes include new buffers, but not the program or any gaps. The
 * used ones do, and may include the caller's until keys are evicted for it. */
uint64_t
store_needed_bytes(const struct store *store, uint64_t bytes)
{
    uint64_t max_bytes = atomic_load(&store->evictor.max_bytes);
    uint64_t used = (uint64_t)used_bytes(store), live = mem_live_bytes();

    live -= min_u64(live, bytes + heap_away_bytes(store->heap));
    return max_u64(live, max_bytes > 0 ? min_u64(used, max_bytes) : used);
}

void
store_note_scripts(struct store *store, uint64_t bytes)
{
    atomic_store(&store->evictor.overhead.script_bytes, bytes);
}

void
store_note_clients(struct store *store, uint64_t bytes)
{
    atomic_store(&store->evictor.overhead.client_bytes, bytes);
}

void
store_note_transfer(struct store *store, uint64_t bytes)
{
    atomic_fetch_add(&store->evictor.overhead.transfer_bytes,
                     max_u64(bytes, 1));
}

/* Return how much of the resident memory outside the data counts. */
static uint64_t
charge(struct store *store, uint64_t bytes, uint64_t rss_bytes)
{
    struct overhead *overhead = &store->evictor.overhead;
    uint64_t max_bytes = atomic_load(&store->evictor.max_bytes);
    uint64_t data = (uint64_t)data_bytes(store), charged;

    /* Simulated nodes share a heap, and have no host. */
    if (overhead->host_bytes > 0)
        overhead_note_heap(overhead, mem_live_bytes(),
                           data + heap_idle_bytes(store->heap) +
                               heap_away_bytes(store->heap),
                           mem_take_fall());
    bytes = overhead_without_feeds(overhead, bytes, rss_bytes, max_bytes);
    bytes = overhead_exempt(overhead, bytes, max_bytes);
    charged = overhead_charge(overhead, bytes, data, max_bytes);
    /* With a disk tier, making space for a burst costs no key. */
    return store->tier != NULL ? bytes : charged;
}

void
store_measure(struct store *store, uint64_t rss_bytes)
{
    int64_t other = (int64_t)rss_bytes - data_bytes(store) -
                    (int64_t)heap_idle_bytes(store->heap) -
                    (int64_t)heap_released_bytes(store->heap);
    int64_t before =
        atomic_load_explicit(&store->evictor.other_bytes, memory_order_relaxed);

    if (other > 0) other = (int64_t)charge(store, (uint64_t)other, rss_bytes);
    /* clients' buffers come and go within a tick: a peak is remembered */
    if (other < before - before / 16) other = before - before / 16;
    if (other < 0 || rss_bytes == 0) other = 0;
    atomic_store_explicit(&store->evictor.other_bytes, other,
                          memory_order_relaxed);
}

void
store_stats(const struct store *store, struct store_stats *stats)
{
    stats->expired = atomic_load(&store->expired);
    stats->expired_fields = atomic_load(&store->expired_fields);
    stats->evicted = atomic_load(&store->evicted);
    stats->heap_bytes = heap_taken_bytes(store->heap);
    stats->spare_bytes = heap_free_cell_bytes(store->heap);
    stats->object_bytes = stats->heap_bytes - stats->spare_bytes;
    stats->spare_bytes +=
        heap_idle_bytes(store->heap) + heap_away_bytes(store->heap);
    stats->table_bytes = (uint64_t)atomic_load(&store->table_bytes) +
                         store->slot_count * sizeof(struct slot);
    stats->used_bytes = (uint64_t)used_bytes(store);
    stats->relocations = atomic_load(&store->relocations);
}

void
store_stats_reset(struct store *store)
{
    atomic_store(&store->expired, 0);
    atomic_store(&store->expired_fields, 0);
    atomic_store(&store->evicted, 0);
}
