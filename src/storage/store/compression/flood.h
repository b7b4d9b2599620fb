/*
 * flood.h - compress cheaply while a full cache is written at full speed.
 *
 * zstd takes half of such a node's CPU, and most values are evicted before it
 * has paid. So new values get LZ4, and the hand renews those that survive. A
 * flood needs all of these in one tick: saturated workers, enough new values
 * that their compression matters, and about as many evictions.
 *
 * A key is evicted from all its owners. So once one of them is flooded, zstd
 * gains the others nothing, and they use LZ4 as far as they have spare memory.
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
    struct flood *flood = &store->compression.flood;

    atomic_fetch_add_explicit(&flood->count, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&flood->bytes, bytes, memory_order_relaxed);
}

/* Return true if LZ4 values must be renewed before anything is evicted or
 * refused. That ends the flood. */
bool flood_note_full(struct store *store, bool can_evict);

/* ---- Call these before each store_tick(), from the same thread. ---- */

/* Return true if only saturation is in question, so it is worth measuring. */
bool flood_is_possible(const struct store *store);
void flood_tick(struct store *store, bool is_saturated);

#endif
