/*
 * The store's periodic work: expiry, tombstones, ageing, compression, and
 * returning idle memory. A tick plans the longer jobs, and store_step() does
 * them in pieces, so that clients are served in between.
 */
#include "base/err.h"
#include "storage/store/collections/collection_tidy.h"
#include "storage/store/compression/compressor.h"
#include "storage/store/compression/training.h"
#include "storage/store/eviction/candidates.h"
#include "storage/store/eviction/evict.h"
#include "storage/store/eviction/hurry.h"
#include "storage/store/eviction/room.h"
#include "storage/store/eviction/slabs.h"
#include "storage/store/order.h"
#include "storage/store/reclaim.h"
#include "storage/store/replicate.h"
#include "storage/store/tombstone.h"

enum {
    PURGE_TIMES = 10, /* as many entries: only tombstones are looked at */
    TICK_STEPS = 16,  /* towards a lower limit, after each tick */
    TICK_KEYS = 16 * 1024,
    IDLE_MUCH = 8 * 1024 * 1024,
    TRIM_SLABS = 64, /* each tick */
    STEP_SLABS = 8,
    /* After each tick. A busy worker takes many of these steps in one turn. */
    AHEAD_STEPS = 512,
    AHEAD_BYTES = HURRY_BYTES / 4,
    AMPLE_EIGHTHS = 7,
};

/* Idle memory goes back at once above maxmemory, else little by little while
 * there is much of it. What commands have freed is exempt for only one tick. */
static void
plan_give_back(struct store *store, uint64_t rss_bytes, uint64_t max_bytes)
{
    uint64_t idle = heap_idle_bytes(store->heap);

    if (max_bytes > 0 && rss_bytes > max_bytes) {
        store->evictor.trim_slabs = idle / HEAP_SLAB_BYTES;
        store->evictor.must_purge = true;
    } else if (max_bytes > 0 && store->evictor.overhead.freed_bytes > 0 &&
               (int64_t)rss_bytes >
                   aim_bytes(max_bytes) - reserve_bytes(max_bytes)) {
        store->evictor.must_purge = true;
    } else if (idle > IDLE_MUCH + heap_taken_bytes(store->heap) / 8) {
        store->evictor.trim_slabs = TRIM_SLABS;
    }
}

static bool
is_defragmenting(struct store *store)
{
    bool is_active;

    lock_take(&store->evictor.lock);
    is_active = store->defrag.is_active;
    lock_drop(&store->evictor.lock);
    return is_active;
}

/* Return true if another step is of use. The ticks go on with a pass over the
 * collections. */
static bool
step_down(struct store *store)
{
    uint64_t max_bytes = store->evictor.max_bytes;

    return max_bytes > 0 &&
           store_make_room(store, 0, store->evictor.tick_ms) == ERR_OK &&
           used_bytes(store) > aim_bytes(max_bytes) &&
           !is_defragmenting(store) &&
           store->evicted - store->evictor.tick_evicted < TICK_KEYS;
}

bool
store_step(struct store *store)
{
    struct evictor *evictor = &store->evictor;
    uint32_t slabs = (uint32_t)min_u64(evictor->trim_slabs, STEP_SLABS);

    if (slabs > 0) {
        evictor->trim_slabs -= slabs;
        heap_trim(store->heap, slabs);
    } else if (evictor->must_purge) {
        evictor->must_purge = false;
        heap_purge(store->heap);
    } else if (evictor->hurry_steps > 0) {
        if (!hurry_ahead(store, AHEAD_BYTES)) evictor->hurry_steps = 1;
        evictor->hurry_steps--;
    } else if (evictor->down_steps > 0) {
        int64_t saved = store->compression.saved_bytes;

        /* Only evictions are rationed. Compression loses nothing. */
        if (!step_down(store)) {
            evictor->down_steps = 0;
        } else if (store->compression.saved_bytes <= saved) {
            evictor->down_steps--;
        }
    } else {
        return !store_is_reclaiming(store) && compressor_step(store);
    }
    return true;
}

bool
store_begin_tick(struct store *store, uint64_t rss_bytes, uint32_t budget,
                 int64_t wall_ms)
{
    uint64_t max_bytes =
        atomic_load_explicit(&store->evictor.max_bytes, memory_order_relaxed);
    bool has_more;

    store_measure(store, rss_bytes);
    /* On a busy worker, the writes have done the work of these steps. */
    store->evictor.hurry_steps = store->evictor.down_steps = 0;
    while (store_step(store))
        ;
    store->evictor.ahead_bytes = 0; /* the peers may owe nothing */
    store->evictor.overshoot_ticks =
        max_bytes == 0 || fits_overshoot(store, max_bytes, 0)
            ? 0
            : store->evictor.overshoot_ticks + 1;
    heap_age_released(store->heap);
    /* The walks below would reclaim every marked slot that they lock. */
    if (store_reclaim(store) && store_has_marked_slots(store)) return false;
    has_more = store_expire(store, budget, wall_ms);
    if (store->ring != NULL) {
        const struct store_order *order = order_begin(store);

        tombstone_purge(store, budget * PURGE_TIMES, wall_ms);
        order_end(order);
    }
    if (store_is_reclaiming(store)) return has_more;
    compressor_tick(store);
    collection_tidy(store, wall_ms);
    lock_take(&store->evictor.lock);
    if ((uint64_t)used_bytes(store) < max_bytes / 8 * AMPLE_EIGHTHS)
        compressor_note_space(store);
    if (plain_is_compressing(store)) slabs_gather(store, STEP_BYTES);
    candidates_tick(store);
    evict_age(store, (uint64_t)data_bytes(store));
    collection_defrag_tick(store, (uint64_t)data_bytes(store));
    lock_drop(&store->evictor.lock);
    training_tick(store);
    slabs_return_saved(store);
    plan_give_back(store, rss_bytes, max_bytes);
    store->evictor.tick_ms = wall_ms;
    store->evictor.tick_evicted = store->evicted;
    store->evictor.hurry_steps = AHEAD_STEPS;
    store->evictor.down_steps = step_down(store) ? TICK_STEPS : 0;
    return has_more;
}

bool
store_tick(struct store *store, uint64_t rss_bytes, uint32_t budget,
           int64_t wall_ms)
{
    bool has_more = store_begin_tick(store, rss_bytes, budget, wall_ms);

    while (store_step(store))
        ;
    return has_more;
}
