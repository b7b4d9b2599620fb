/*
 * lookup.h - find the entry of a key, whether it is live or not.
 */
#ifndef STORE_LOOKUP_H
#define STORE_LOOKUP_H

#include "ring/slot.h"
#include "store/state.h"

uint64_t lookup_hash(const struct store *store, uint32_t db, struct bytes name);

static inline uint32_t
lookup_slot(const struct store *store, uint32_t db, struct bytes name)
{
    bool is_pinned =
        atomic_load_explicit(&store->pinned, memory_order_relaxed) >> db & 1;

    return (UNLIKELY(is_pinned) ? slot_of_database(db) : slot_of(name)) &
           (store->slot_count - 1);
}

static inline uint64_t
lookup_object_hash(const struct store *store, const struct object *object)
{
    return lookup_hash(store, object_db(object), object_key(object));
}

/* The slot must be locked. Neither changes the entry or its heat. */
struct found lookup_key(struct store *store, const struct store_key *key);
struct found lookup_by_hash(struct store *store, uint32_t slot, uint64_t hash);

#endif
