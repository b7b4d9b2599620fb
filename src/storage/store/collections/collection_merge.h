/*
 * collection_merge.h - merge where either side is a collection.
 *
 * The value with the later base wins whole. A winning map then absorbs what the
 * loser wrote concurrently (types/overlay.h). A string, a tombstone or another
 * type counts as a deletion of the map at its stamp. The key's slot is locked.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_MERGE_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_MERGE_H

#include "storage/store/replicate.h"
#include "storage/types/overlay.h"

/* The pool in which such a collection is built. */
struct pool *store_pool(struct store *store);

struct found;
/* Apply the slot's floor to the found collection. Return true if nothing is
 * left, in which case the caller removes the entry. */
bool collection_merge_floor(struct store *store, struct found *found,
                            uint64_t hash);

#endif
