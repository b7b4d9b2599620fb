/*
 * detached.h - take a flushed slot's tables away at once, and free them later.
 *
 * A slot of a large node has tens of thousands of keys, and the first command
 * that locks it after a flush must not wait until they are freed. Detaching
 * leaves the slot as if they were: its digest and counts, and the store's count
 * of keys. The store's other totals, such as memory and bytes on disk, include
 * a detached entry until it is freed.
 *
 * Detached objects stay under their slot's lock, which all functions require.
 */
#ifndef STORAGE_STORE_DETACHED_H
#define STORAGE_STORE_DETACHED_H

#include "storage/store/databases.h"

struct detached {
    struct detached *next;  /* of an earlier flush */
    struct slot tables;     /* only `one` and `used` are valid */
    struct hand hand;       /* the buckets before it are empty */
    bool counts[STORE_DBS]; /* the database's `expires` includes its entries */
};

/* Detach the slot's tables if all their entries are flushed, and too many to
 * free now. Otherwise return false. The caller then removes the marks. */
bool detached_take(struct store *store, uint32_t slot);
/* Free up to about `budget` entries, and return what is left of it. */
uint32_t detached_free(struct store *store, uint32_t slot, uint32_t budget);
/* Free the key's detached entries now, so that their removal is on record. */
void detached_free_key(struct store *store, const struct store_key *key);
/* Free the object and return true, if it is detached. */
bool detached_free_object(struct store *store, uint32_t slot,
                          const struct object *object, uint64_t hash);
/* The counts of these databases are reset; see databases_include(). */
void detached_uncount(struct store *store, uint32_t slot, int32_t which);

#endif
