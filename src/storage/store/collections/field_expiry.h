/*
 * field_expiry.h - report and free hash fields that have expired.
 *
 * Such fields are hidden at once. Active expiry visits the hash's table when
 * one is due, tells the listener, and frees it. A hash remembers the tick
 * through which it has reported, because freeing may take several visits.
 * A follower neither passes nor frees a field before its primary has announced
 * it, so that it can announce the field itself after a failover.
 *
 * Each owner frees a field by itself, once its own clock and another node's are
 * past the expiry by the allowed clock skew (store_confirm_time), and no
 * earlier command is still to come (order_confirmed_ms). That is not a write:
 * the version and the marks stay, and nothing is logged or replicated. Change
 * sets address fields by name and carry their expiry times, so they apply
 * either way, and a field that arrives again is still expired.
 */
#ifndef STORAGE_STORE_COLLECTIONS_FIELD_EXPIRY_H
#define STORAGE_STORE_COLLECTIONS_FIELD_EXPIRY_H

#include "storage/store/state.h"
#include "storage/types/layout.h"

static inline bool
field_expiry_is_used(const struct collection *collection)
{
    return collection->type == TYPE_HASH && collection->index.count > 0;
}

/* A hash that uses field expiry has been stored in this table. */
void field_expiry_note(struct store *store, uint32_t slot, struct table *table,
                       struct collection *hash);
/* Report the fields of any object that expired before the tick `now`, and free
 * up to *allowance of them, which is reduced. Return the tick of the first
 * field that is left to free, or EXPIRE_NEVER. */
uint32_t field_expiry_visit(struct store *store, uint32_t slot,
                            struct object *object, uint32_t now,
                            struct store_announced announced,
                            uint32_t *allowance);
/* For the listener, during field_expiry_visit(): return the tick of the first
 * field that is being reported. */
uint32_t field_expiry_first_tick(struct store *store,
                                 const struct store_key *lost);
/* The key is about to be copied to another slot. Report the fields that have
 * expired so far, because the copy reports only later ones. */
void field_expiry_before_copy(struct store *store, const struct store_key *key);
/* A write is about to remove the expired fields. */
void field_expiry_before_removal(const struct store *store,
                                 const struct store_key *key,
                                 const struct collection *hash);

#endif
