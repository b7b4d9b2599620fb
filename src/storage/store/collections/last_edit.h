/*
 * last_edit.h - when a key's value last changed, for a late DEL.
 *
 * A collection has one stamp, which a new expiry advances too. So each owner
 * remembers the latest renewals. One that it has forgotten counts as an edit.
 */
#ifndef STORAGE_STORE_COLLECTIONS_LAST_EDIT_H
#define STORAGE_STORE_COLLECTIONS_LAST_EDIT_H

#include "storage/store/store.h"

/* Return a stamp's time that is not before the last change of the value. */
int64_t last_edit_ms(const struct store *store, const struct store_key *key,
                     const struct object *object);
/* Only the key's expiry has changed since last_edit_ms() gave `edited_ms`. */
void last_edit_keep(struct store *store, const struct store_key *key,
                    int64_t edited_ms);

#endif
