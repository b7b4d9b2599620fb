#include "storage/store/eviction/hurry.h"

#include "storage/store/collections/collection_tidy.h"
#include "storage/store/compression/compressor.h"
#include "storage/store/eviction/evict.h"
#include "storage/store/eviction/room.h"
#include "storage/store/eviction/slabs.h"
#include "storage/store/reclaim.h"

enum {
    COMPRESS_TIMES = 32, /* of its size, a write looks at: see hurry.h */
    COMPRESS_LEAST = 512,
    SAMPLE_BYTES = 64 * 1024, /* show whether hurrying pays */
    HURRY_GAIN = 64,          /* it does if it saves this part */
    HURRY_EIGHTHS = 5,        /* of maxmemory: see hurry_ahead */
};

bool
hurry_may_help(const struct store *store, uint64_t max_bytes, size_t bytes)
{
    return (compressor_is_due(store) || collection_tidy_is_due(store)) &&
           fits_overshoot(store, max_bytes, bytes);
}

bool
hurry_can_reach(const struct store *store, uint64_t max_bytes)
{
    return used_bytes(store) - store_data_bytes(store) < (int64_t)max_bytes;
}

static uint64_t
hurry(struct store *store, uint64_t budget, int64_t wall_ms)
{
    return compressor_hurry(store, budget) +
           collection_tidy_hurry(store, budget, wall_ms);
}

bool
hurry_for_write(struct store *store, uint64_t max_bytes, size_t bytes,
                int64_t wall_ms)
{
    uint64_t budget =
        bytes == 0
            ? HURRY_BYTES
            : COMPRESS_LEAST + COMPRESS_TIMES * min_u64(bytes, STEP_BYTES);
    uint64_t saved;

    if (!plain_is_compressing(store)) return false;
    compressor_note_full(store,
                         evict_has_candidates(store, store->evictor.policy));
    saved = hurry(store, budget, wall_ms);
    if (hurry_may_help(store, max_bytes, bytes)) return true;
    if (fits_overshoot(store, max_bytes, bytes) ||
        !hurry_can_reach(store, max_bytes))
        return false;
    /* A short step may have met only values that do not shrink. */
    if (saved <= max_u64(bytes, budget / HURRY_GAIN) && budget < SAMPLE_BYTES)
        saved += hurry(store, SAMPLE_BYTES, wall_ms);
    return saved > max_u64(min_u64(bytes, STEP_BYTES), budget / HURRY_GAIN);
}

bool
hurry_ahead(struct store *store, uint64_t budget)
{
    uint64_t max_bytes = store->evictor.goal_bytes;

    if (max_bytes == 0 ||
        (uint64_t)used_bytes(store) <= max_bytes / 8 * HURRY_EIGHTHS ||
        !compressor_is_due(store) || store_is_reclaiming(store) ||
        !lock_try(&store->evictor.lock))
        return false;
    slabs_gather(store, 2 * compressor_hurry(store, budget));
    lock_drop(&store->evictor.lock);
    return true;
}

static uint64_t
object_bytes_of(const struct store *store)
{
    uint64_t taken = heap_taken_bytes(store->heap);

    return taken - min_u64(taken, heap_free_cell_bytes(store->heap));
}

void
hurry_for_copies(struct store *store)
{
    enum { GROWTH_TIMES = 4, GROWTH_MOST = 512 * 1024 };
    uint64_t *last = &store->compression.relieved_bytes;
    uint64_t bytes = object_bytes_of(store), growth = 0;

    if (*last > 0) growth = min_u64(bytes - min_u64(bytes, *last), GROWTH_MOST);
    (void)hurry_ahead(store, HURRY_BYTES + GROWTH_TIMES * growth);
    *last = compressor_is_gaining(store) ? object_bytes_of(store) : 0;
}
