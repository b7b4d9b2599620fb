/*
 * lookup.h - find the entry of a key, whether it is live or not.
 */
#ifndef STORAGE_STORE_LOOKUP_H
#define STORAGE_STORE_LOOKUP_H

#include "ring/placement.h"
#include "ring/slot.h"
#include "storage/store/state.h"

uint64_t lookup_hash(const struct store *store, uint32_t db, struct bytes name);

static inline const struct placement *
lookup_placement(const struct store *store)
{
    return atomic_load_explicit(&store->origin->placement,
                                memory_order_acquire);
}

static inline uint32_t
lookup_slot_by(const struct store *store, const struct key_rules *rules,
               uint32_t db, struct bytes name)
{
    return key_rules_slot(rules, db, name) & (store->slot_count - 1);
}

static inline uint32_t
lookup_slot(const struct store *store, uint32_t db, struct bytes name)
{
    const struct placement *placement = lookup_placement(store);
    bool is_pinned = slot_db_is_pinned(
        atomic_load_explicit(&store->pinned, memory_order_relaxed), db);

    if (placement != NULL)
        return lookup_slot_by(store, &placement->rules, db, name);
    return (UNLIKELY(is_pinned) ? slot_of_database(db) : slot_of(name)) &
           (store->slot_count - 1);
}

/* Return true if an entry in this slot would be leaving, or a stray. */
static inline bool
lookup_is_mover(const struct store *store, uint32_t slot, uint32_t db,
                struct bytes name)
{
    const struct placement *placement = lookup_placement(store);

    return lookup_slot(store, db, name) != slot ||
           (placement != NULL && placement_has_next(placement) &&
            lookup_slot_by(store, &placement->next, db, name) != slot);
}

/* Return true for an entry that a move has made or left behind. */
static inline bool
lookup_is_stray(const struct store *store, uint32_t slot,
                const struct object *object)
{
    return UNLIKELY(store->is_moving) &&
           lookup_slot(store, object_db(object), object_key(object)) != slot;
}

/* Return true for either copy of a key that is being moved. Neither may expire
 * until it is known which of them stays, and so reports that. */
static inline bool
lookup_is_switching(const struct store *store, uint32_t slot,
                    const struct object *object)
{
    return UNLIKELY(store->is_moving) &&
           lookup_placement(store)->phase == PLACEMENT_HOLDING &&
           lookup_is_mover(store, slot, object_db(object), object_key(object));
}

/* The key of an entry, which may be a stray. */
static inline struct store_key
lookup_key_of(const struct store *store, uint32_t slot,
              const struct object *object)
{
    return store_key_in(store, slot, object_db(object), object_key(object));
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
