/*
 * flood.h - compress cheaply while a full cache is written at full speed.
 *
 * zstd takes half of such a node's CPU, and most values are evicted before it
 * has paid. So new values get LZ4, and the hand renews those that survive. A
 * flood needs all of these in one tick: saturated workers, evictions, and
 * enough new values that their compression matters.
 */
#ifndef STORAGE_STORE_COMPRESSION_FLOOD_H
#define STORAGE_STORE_COMPRESSION_FLOOD_H

#include "storage/store/state.h"

static inline bool
flood_is_on(const struct store *store)
{
    return store->compression.flood.ticks_left > 0;
}

/* Count a new value that is being compressed. Any thread. */
static inline void
flood_count(struct store *store, size_t bytes)
{
    atomic_fetch_add_explicit(&store->compression.flood.bytes, bytes,
                              memory_order_relaxed);
}

/* End any flood, because nothing can be evicted. Return true if there has been
 * one since the last call: its values can then shrink further. */
bool flood_end(struct store *store);

/* ---- Call these before each store_tick(), from the same thread. ---- */

/* Return true if only saturation is in question, so it is worth measuring. */
bool flood_is_possible(const struct store *store);
void flood_tick(struct store *store, bool is_saturated);

#endif
