/*
 * expire.h - lazy expiry. Active expiry is store_expire in store.h.
 */
#ifndef STORAGE_STORE_EXPIRE_H
#define STORAGE_STORE_EXPIRE_H

#include "storage/store/state.h"

/* Handle a hidden entry that a lookup found. In a ring, an expired value stays
 * until the allowed clock skew has passed too. Invalidates `found`. */
void expire_on_access(struct store *store, struct found *found,
                      struct object *object, uint64_t hash, int64_t wall_ms);

#endif
