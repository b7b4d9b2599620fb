/*
 * field_expiry.h - tell the listener when hash fields have expired.
 *
 * Such fields are hidden, not removed, so nothing else marks the moment. A hash
 * remembers the tick through which it has reported them, and active expiry
 * visits its table when the next one is due.
 */
#ifndef STORE_FIELD_EXPIRY_H
#define STORE_FIELD_EXPIRY_H

#include "store/state.h"
#include "types/layout.h"

static inline bool
field_expiry_is_used(const struct collection *collection)
{
    return collection->type == TYPE_HASH && collection->index.count > 0;
}

/* A hash that uses field expiry has been stored in this table. */
void field_expiry_note(struct store *store, uint32_t slot, struct table *table,
                       struct collection *hash);
/* Report the fields of any live object that expired before the tick `now`.
 * Return the tick of its next one, or EXPIRE_NEVER. */
uint32_t field_expiry_visit(struct store *store, uint32_t slot,
                            const struct object *object, uint32_t now);
/* A write is about to remove the expired fields. */
void field_expiry_before_removal(const struct store *store,
                                 const struct store_key *key,
                                 const struct collection *hash);

#endif
