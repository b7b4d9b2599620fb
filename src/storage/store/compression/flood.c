#include "storage/store/compression/flood.h"

#include "storage/store/compression/plain.h"

enum {
    TICK_BYTES = 512 * 1024, /* zstd needs a few percent of a core for that */
    /* LZ4 may end the saturation, so it is not doubted at every tick. */
    FLOOD_TICKS = 10,
    RESERVED_SHARE = 16, /* of maxmemory, in which a node may count as full */
};

bool
flood_is_possible(const struct store *store)
{
    const struct flood *flood = &store->compression.flood;

    /* A node that is being filled must fit all that the others hold. */
    return flood->bytes >= TICK_BYTES &&
           store->evicted - flood->evicted >= (flood->count + 1) / 2;
}

/* Return true if another tick's values would fit even uncompressed. */
static bool
has_spare_memory(const struct store *store)
{
    uint64_t max_bytes = store->evictor.goal_bytes;

    return plain_used_bytes(store) + store->compression.flood.bytes <
           max_bytes - max_bytes / RESERVED_SHARE;
}

void
flood_tick(struct store *store, bool is_saturated)
{
    struct flood *flood = &store->compression.flood;
    uint32_t left = flood->ticks_left, wanted = 0;

    if (flood_is_possible(store))
        wanted = is_saturated ? FLOOD_TICKS : has_spare_memory(store);
    if (wanted > 0 && wanted >= left) {
        flood->has_values = true;
        flood->has_borrowed = !is_saturated;
        flood->ticks_left = wanted;
    } else if (left > 0) {
        (void)atomic_compare_exchange_strong(&flood->ticks_left, &left,
                                             left - 1);
    }
    flood->count = flood->bytes = 0;
    flood->evicted = store->evicted;
}

bool
flood_note_full(struct store *store, bool can_evict)
{
    struct flood *flood = &store->compression.flood;

    if (!flood->has_values || (can_evict && !flood->has_borrowed)) return false;
    flood->ticks_left = 0;
    flood->has_values = false;
    return true;
}
