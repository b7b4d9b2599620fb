/*
 * pinning.h - entries outside their key's slot, without a ring that moves them.
 *
 * An entry is misplaced if store_key() gives its key another slot. Recovery
 * creates such entries from frames that were logged under other rules, or with
 * other pinned databases. In a ring, moving.h deals with them. Sets of
 * databases are bitmaps.
 */
#ifndef STORAGE_STORE_PINNING_H
#define STORAGE_STORE_PINNING_H

#include "storage/store/store.h"

enum rehoming {
    REHOME_DROP, /* drop misplaced entries */
    REHOME_MOVE, /* move them, unless their key has a newer entry */
    REHOME_COPY, /* copy leaving entries (moving.h) to their next slots */
};

/* Set the pinned databases of a store without a placement, and move or drop the
 * misplaced entries. Return false, with the old setting, if a value cannot be
 * read or memory runs out. Unlocked. */
bool store_pin(struct store *store, uint32_t dbs, enum rehoming how);
/* Treat all databases. Return false likewise. Unlocked. */
bool store_rehome(struct store *store, enum rehoming how);
/* Return the databases with live keys that the opposite pinning explains.
 * Unlocked. */
uint32_t store_misplaced_dbs(struct store *store, int64_t wall_ms);
/* Return true if recovery has left any misplaced entry. Unlocked. */
bool store_has_strays(struct store *store);
/* For recovery: move a key to the slot of its frame. Return false if no rule
 * could have put it there. */
bool store_key_as_logged(struct store *store, struct store_key *key,
                         uint32_t slot);

#endif
