/*
 * receipts.h - remember which keys have taken a provisional write.
 *
 * Nobody knows all holders of such a write, and any of them may deliver it
 * again. The key's tombstone must then still exist.
 *
 * A receipt is the tombstone of a reserved name in the key's slot and database.
 * So it outlasts the key's overwrites, is replicated, repaired and logged like
 * any entry, and is purged when the horizon passes the write. Its stamp is not
 * provisional, and has node number 0. The name is:
 *
 *     RECEIPT_PREFIX | 7 bytes of the key's hash | 2 bytes that select the slot
 *
 * Each byte of the hash has its top bit set, so the name has no hash tag.
 *
 * The store must be in a ring, and the slot locked.
 */
#ifndef STORAGE_STORE_MERGE_RECEIPTS_H
#define STORAGE_STORE_MERGE_RECEIPTS_H

#include "storage/object/record.h"
#include "storage/store/store.h"

#define RECEIPT_PREFIX "\377kula.r"

enum {
    RECEIPT_HASH_AT = sizeof(RECEIPT_PREFIX) - 1,
    RECEIPT_HASH_BYTES = 7,
    RECEIPT_BYTES = RECEIPT_HASH_AT + RECEIPT_HASH_BYTES + 2,
};

static inline bool
receipts_is_one(const struct object *object)
{
    return stamp_node(object->stamp) == 0 &&
           (object->flags & OBJECT_TOMBSTONE) &&
           object_key(object).size == RECEIPT_BYTES &&
           memcmp(object_key(object).data, RECEIPT_PREFIX, RECEIPT_HASH_AT) ==
               0;
}

/* Record that the key's entry has met a provisional write with this stamp,
 * if the budget for receipts allows it.
 * Return true if that changed a receipt, and set *hash to its key hash. */
bool receipts_add(struct store *store, const struct store_key *key,
                  struct stamp stamp, uint64_t *hash);
/* Return true if the object's key has a receipt. */
bool receipts_cover(struct store *store, uint32_t slot,
                    const struct object *object);
/* Give the key's receipt as the slot `target` would store it. The record
 * borrows `name`. Return false if there is none. */
bool receipts_export(struct store *store, const struct store_key *key,
                     uint32_t target, char name[RECEIPT_BYTES],
                     struct record *out);
/* Set the last two bytes of a reserved name so that it hashes to the slot. */
struct bytes receipts_place_name(char *name, size_t size, uint32_t slot);

#endif
