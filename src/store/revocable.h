/*
 * revocable.h - versions written by a conditional command on several keys.
 *
 * The store is in a ring and the slot is locked.
 */
#ifndef STORE_REVOCABLE_H
#define STORE_REVOCABLE_H

#include "store/store.h"

/* Return true if a collection of the slot got such a version lately. */
bool revocable_is_recent(const struct store *store, uint32_t slot,
                         int64_t wall_ms);
/* Remove the keys whose version is revocable, was written by this node and is
 * above repaired-through. Maps with unfenced writes stay. Return the count. */
uint32_t revocable_drop_own(struct store *store, uint32_t slot,
                            int64_t wall_ms);

#endif
