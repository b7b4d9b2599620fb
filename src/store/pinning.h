/*
 * pinning.h - databases that keep all their keys in one slot.
 *
 * An entry is misplaced if store_key() now gives its key another slot. Only
 * recovery creates such entries, from frames that were logged before a change.
 * Sets of databases are bitmaps.
 */
#ifndef STORE_PINNING_H
#define STORE_PINNING_H

#include "store/store.h"

/* Set the pinned databases, and drop all misplaced entries. Unlocked. */
void store_pin(struct store *store, uint32_t dbs, int64_t wall_ms);
/* Return the databases that have live misplaced keys. Unlocked. */
uint32_t store_misplaced_dbs(struct store *store, int64_t wall_ms);
/* For recovery: move a key to the slot of its frame. Return false if it could
 * not have been there, pinned or not. */
bool store_key_as_logged(struct store *store, struct store_key *key,
                         uint32_t slot);

#endif
