/*
 * restamp.h - write a key's current value again.
 */
#ifndef STORE_RESTAMP_H
#define STORE_RESTAMP_H

#include "store/store.h"

/* Give the key a new stamp without changing what clients see. An absent key
 * gets a tombstone. For a collection this is an empty change set, so it costs
 * O(1). The store is in a ring and the slot is locked. */
WARN_UNUSED int store_restamp(struct store *store, const struct store_key *key,
                              int64_t wall_ms);

#endif
