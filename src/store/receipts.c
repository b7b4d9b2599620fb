#include "store/receipts.h"

#include "ring/slot.h"
#include "store/entry.h"
#include "store/lookup.h"
#include "store/slot.h"

enum { RECEIPTS_SHARE = 64 }; /* of maxmemory */

/* CRC16 is run backwards. */
struct bytes
receipts_place_name(char *name, size_t size, uint32_t slot)
{
    uint32_t crc = slot;

    for (uint32_t i = 0; i < 16; i++)
        crc = (crc & 1 ? crc ^ 0x11021 : crc) >> 1;
    crc ^= slot_crc16(bytes_of(name, size - 2));
    name[size - 2] = (char)(crc >> 8);
    name[size - 1] = (char)crc;
    return bytes_of(name, size);
}

static struct store_key
receipt_of(const struct store *store, const struct store_key *key,
           enum receipt_scope scope, char name[RECEIPT_BYTES])
{
    uint64_t id =
        scope == RECEIPT_OF_KEY ? key->hash | UINT64_C(0x80808080808080) : 0;

    memcpy(name, RECEIPT_PREFIX, sizeof(RECEIPT_PREFIX));
    bytes_put_little(name + RECEIPT_HASH_AT, id, RECEIPT_HASH_BYTES);
    return store_key(store, key->db,
                     receipts_place_name(name, RECEIPT_BYTES, key->slot));
}

static bool
has_receipt(struct store *store, const struct store_key *key,
            enum receipt_scope scope)
{
    char name[RECEIPT_BYTES];
    const struct store_key receipt = receipt_of(store, key, scope, name);

    return receipt.slot == key->slot &&
           lookup_key(store, &receipt).place.bucket != NULL;
}

static enum receipt_scope
choose_scope(struct store *store, const struct store_key *key)
{
    uint64_t budget = store->evictor.max_bytes / RECEIPTS_SHARE;
    uint64_t used = (uint64_t)store->ring->shedding.receipt_bytes;

    return budget == 0 || used < budget ||
                   has_receipt(store, key, RECEIPT_OF_KEY)
               ? RECEIPT_OF_KEY
               : RECEIPT_OF_SLOT;
}

bool
receipts_add(struct store *store, const struct store_key *key,
             struct stamp stamp, uint64_t *hash)
{
    const struct draft draft = {
        .is_tombstone = true,
        .stamp = stamp_marked(stamp_next(stamp, 0, 0), false)};
    char name[RECEIPT_BYTES];
    struct store_key receipt;
    struct object *object;
    struct found found;

    if (!store->ring->shedding.writes_receipts ||
        stamp.bits <= store_forgotten(store, key->slot).bits ||
        stamp.bits <= slot_floor(store, key->slot, key->db).bits ||
        lookup_key(store, key).place.bucket == NULL)
        return false;
    receipt = receipt_of(store, key, choose_scope(store, key), name);
    if (receipt.slot != key->slot) return false; /* a co-location rule has it */
    found = lookup_key(store, &receipt);
    if (found.place.bucket != NULL) {
        object = place_object(found.place);
        if (!receipts_is_one(object) || object->stamp.bits >= draft.stamp.bits)
            return false;
    }
    store_learn(store, key->slot, draft.stamp);
    object = entry_put(store, &found, &receipt, &draft);
    if (object == NULL) return false;
    entry_seal(store, &found, &receipt, object);
    *hash = receipt.hash;
    return true;
}

bool
receipts_cover(struct store *store, uint32_t slot, const struct object *object,
               enum receipt_scope scope)
{
    struct store_key key;

    if (store->ring->slots[slot].receipts == 0) return false;
    key = lookup_key_of(store, slot, object);
    return has_receipt(store, &key, scope);
}
