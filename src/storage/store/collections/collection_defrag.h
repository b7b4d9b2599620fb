/*
 * collection_defrag.h - make the memory that collections have freed reusable.
 *
 * A free cell serves only its own size class. When enough of them have
 * accumulated, a pass visits every collection in small steps and moves its
 * blocks out of the sparsest slabs (object/heap.h).
 *
 * Most of those slabs become empty only near the end of the pass. So that no
 * write waits for that, each step earns *credit*: bytes by which the store may
 * exceed its limit until the pass ends. Credit is at most a 128th of the data.
 *
 * The caller holds the evictor's lock, and no slot's.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_DEFRAG_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_DEFRAG_H

#include "storage/store/state.h"

/* Memory is short. Do one step, and return false if no pass is worthwhile.
 * `data_bytes` is store_data_bytes(). */
bool collection_defrag_step(struct store *store, uint64_t data_bytes);
/* Continue a pass, or begin one if much memory could go back to the system. */
void collection_defrag_tick(struct store *store, uint64_t data_bytes);

/* Needs no lock. */
static inline int64_t
collection_defrag_credit(const struct store *store)
{
    return atomic_load_explicit(&store->defrag.credit_bytes,
                                memory_order_relaxed);
}

#endif
