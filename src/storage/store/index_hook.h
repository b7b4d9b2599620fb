/*
 * index_hook.h - tell the search indexes (index/README) which keys may have
 * changed, and count their memory.
 *
 * The callbacks run under the slot's lock, and must not change the store.
 */
#ifndef STORAGE_STORE_INDEX_HOOK_H
#define STORAGE_STORE_INDEX_HOOK_H

#include "storage/store/state.h"

struct index_hook {
    /* The entry has this new object or expiry, or is about to be removed. A
     * removed entry may be a flushed one, whose key has been written again. */
    void (*changed)(struct store *store, uint32_t slot, uint64_t hash,
                    const struct object *object, bool is_removed);
    /* The entry is about to be evicted. Free its rows, and return their size.
     */
    uint64_t (*evicted)(struct store *store, uint32_t slot, uint64_t hash,
                        const struct object *object);
    void (*free)(struct store *store);
};

static inline bool
index_hook_is_on(const struct store *store)
{
    return UNLIKELY(
        atomic_load_explicit(&store->has_indexes, memory_order_acquire));
}

static inline void
index_hook_changed(struct store *store, const struct store_key *key,
                   const struct object *object)
{
    if (index_hook_is_on(store))
        store->index_hook->changed(store, key->slot, key->hash, object, false);
}

static inline uint64_t
index_hook_evicted(struct store *store, uint32_t slot, uint64_t hash,
                   const struct object *object)
{
    return index_hook_is_on(store)
               ? store->index_hook->evicted(store, slot, hash, object)
               : 0;
}

/* Rows count as tables do, so that commands have nothing more to add up. */
static inline void
index_hook_count(struct store *store, int64_t bytes)
{
    store->table_bytes += bytes;
    store->index_bytes += bytes;
}

#endif
