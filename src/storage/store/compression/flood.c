#include "storage/store/compression/flood.h"

enum {
    TICK_BYTES = 512 * 1024, /* zstd needs a few percent of a core for that */
    /* LZ4 may end the saturation, so it is not doubted at every tick. */
    FLOOD_TICKS = 10,
};

bool
flood_is_possible(const struct store *store)
{
    const struct flood *flood = &store->compression.flood;

    return flood->bytes >= TICK_BYTES && store->evicted != flood->evicted;
}

void
flood_tick(struct store *store, bool is_saturated)
{
    struct flood *flood = &store->compression.flood;
    uint32_t left = flood->ticks_left;

    if (is_saturated && flood_is_possible(store)) {
        flood->has_values = true;
        flood->ticks_left = FLOOD_TICKS;
    } else if (left > 0) {
        (void)atomic_compare_exchange_strong(&flood->ticks_left, &left,
                                             left - 1);
    }
    flood->bytes = 0;
    flood->evicted = store->evicted;
}

bool
flood_end(struct store *store)
{
    struct flood *flood = &store->compression.flood;

    if (!flood->has_values) return false;
    flood->ticks_left = 0;
    flood->has_values = false;
    return true;
}
