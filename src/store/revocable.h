/*
 * revocable.h - versions written by a command on several keys.
 *
 * The store is in a ring and the slot is locked.
 */
#ifndef STORE_REVOCABLE_H
#define STORE_REVOCABLE_H

#include "store/replicate.h"

/* Return true if a collection of the slot got such a version lately. */
bool revocable_is_recent(const struct store *store, uint32_t slot,
                         int64_t wall_ms);
/* Return true if the key has such a version, and no unfenced writes. */
bool revocable_is(struct store *store, const struct store_key *key);

struct revocable_filter {
    bool (*accepts)(void *self, uint32_t slot, const struct store_entry *entry);
    void *self;
};

/* Remove the keys whose version is revocable, was written by this node and is
 * above repaired-through. Maps with unfenced writes stay. `filter` may be NULL.
 * Return the count. */
uint32_t revocable_drop_own(struct store *store, uint32_t slot,
                            const struct revocable_filter *filter,
                            int64_t wall_ms);

#endif
