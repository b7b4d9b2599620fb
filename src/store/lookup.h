/*
 * lookup.h - find the entry of a key, whether it is live or not.
 */
#ifndef STORE_LOOKUP_H
#define STORE_LOOKUP_H

#include "store/state.h"

uint64_t lookup_hash(const struct store *store, uint32_t db, struct bytes name);

static inline uint64_t
lookup_object_hash(const struct store *store, const struct object *object)
{
    return lookup_hash(store, object_db(object), object_key(object));
}

/* The slot must be locked. Neither changes the entry or its heat. */
struct found lookup_key(struct store *store, const struct store_key *key);
struct found lookup_by_hash(struct store *store, uint32_t slot, uint64_t hash);

#endif
