/*
 * measure.h - the bytes that count for maxmemory. Inline, because every write
 * reads them.
 */
#ifndef STORAGE_STORE_EVICTION_MEASURE_H
#define STORAGE_STORE_EVICTION_MEASURE_H

#include "storage/store/state.h"

static inline int64_t
data_bytes(const struct store *store)
{
    return (int64_t)heap_taken_bytes(store->heap) +
           atomic_load_explicit(&store->table_bytes, memory_order_relaxed);
}

static inline int64_t
used_bytes(const struct store *store)
{
    return atomic_load_explicit(&store->evictor.other_bytes,
                                memory_order_relaxed) +
           data_bytes(store);
}

#endif
