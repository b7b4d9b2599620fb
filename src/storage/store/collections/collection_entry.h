/*
 * collection_entry.h - store a collection as a key's entry.
 *
 * A small collection is stored inline, and rewritten and logged whole on each
 * change. One that is large, or of some size and changing quickly, is indirect:
 * it is changed in place and only its change sets are logged.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_ENTRY_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_ENTRY_H

#include "storage/store/state.h"
#include "storage/types/layout.h"

/* Return true if repairs fetch it in pieces instead of sending one record. */
bool collection_entry_is_large(const struct collection *collection);

/* All owners have the slot's writes up to this stamp. */
struct stamp collection_entry_repaired(const struct store *store, uint32_t slot,
                                       int64_t wall_ms);

enum collection_placement {
    PLACE_COMPACTLY,  /* inline if it fits */
    PLACE_CHANGED,    /* it was changed just before, and may be again */
    PLACE_INDIRECTLY, /* the log has it that way, so change sets may follow */
};

/* Replace the found entry, if any, by a collection that no object owns, and log
 * it whole. An empty one deletes the key. The collection may be left empty; the
 * caller still releases it. If `logged_at` is not 0, its image is in the log at
 * that place already. Return false, with nothing changed, without memory. */
WARN_UNUSED bool collection_entry_put(struct store *store, struct found *found,
                                      const struct store_key *key,
                                      struct collection *collection,
                                      enum collection_placement placement,
                                      uint64_t logged_at);
/* The found entry's indirect collection has taken a change set. With an empty
 * one, it changed in another way and is logged whole. Cannot fail. */
void collection_entry_update(struct store *store, struct found *found,
                             const struct store_key *key,
                             struct bytes change_set);

/* Give a cold entry its collection back, leaving `collection` empty. This is no
 * change to the key. Return false without memory. */
WARN_UNUSED bool collection_entry_restore(struct store *store,
                                          struct found *found,
                                          struct collection *collection);

/* Check a collection's object against its elements. */
bool collection_entry_ok(const struct object *object);

#endif
