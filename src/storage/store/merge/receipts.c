#include "storage/store/merge/receipts.h"

#include "ring/slot.h"
#include "storage/store/entry.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/lookup.h"
#include "storage/store/slot.h"

/* Parts of maxmemory. A fifth and the tombstones' twentieth make the quarter
 * above which nothing is spared anyway. */
enum { PROTECTED_SHARE = 5, EVICTABLE_SHARE = 64 };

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

static struct bytes
name_in(uint32_t slot, uint64_t key_hash, char name[RECEIPT_BYTES])
{
    memcpy(name, RECEIPT_PREFIX, sizeof(RECEIPT_PREFIX));
    bytes_put_little(name + RECEIPT_HASH_AT,
                     key_hash | UINT64_C(0x80808080808080), RECEIPT_HASH_BYTES);
    return receipts_place_name(name, RECEIPT_BYTES, slot);
}

static const struct object *
find_receipt(struct store *store, const struct store_key *key)
{
    char name[RECEIPT_BYTES];
    const struct store_key receipt = store_key_in(
        store, key->slot, key->db, name_in(key->slot, key->hash, name));
    struct place place = lookup_key(store, &receipt).place;

    return place.bucket != NULL ? place_object(place) : NULL;
}

/* Without a receipt, a second delivery is a late write. For a key that is
 * always evictable, that costs at most a miss. */
static bool
has_room(const struct store *store, const struct store_key *key)
{
    uint64_t budget =
        store->evictor.max_bytes /
        (policy_may_evict(store, key->db, key->name, false) ? EVICTABLE_SHARE
                                                            : PROTECTED_SHARE);

    return budget == 0 ||
           (uint64_t)store->ring->shedding.receipt_bytes < budget;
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

    if (stamp.bits <= store_forgotten(store, key->slot).bits ||
        stamp.bits <= slot_floor(store, key->slot, key->db).bits ||
        lookup_key(store, key).place.bucket == NULL)
        return false;
    receipt = store_key(store, key->db, name_in(key->slot, key->hash, name));
    if (receipt.slot != key->slot) return false; /* a co-location rule has it */
    found = lookup_key(store, &receipt);
    if (found.place.bucket != NULL) {
        object = place_object(found.place);
        if (!receipts_is_one(object) || object->stamp.bits >= draft.stamp.bits)
            return false;
    } else if (!has_room(store, key)) {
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
receipts_cover(struct store *store, uint32_t slot, const struct object *object)
{
    struct store_key key;

    if (store->ring->slots[slot].receipts == 0) return false;
    key = lookup_key_of(store, slot, object);
    return find_receipt(store, &key) != NULL;
}

bool
receipts_export(struct store *store, const struct store_key *key,
                uint32_t target, char name[RECEIPT_BYTES], struct record *out)
{
    const struct object *receipt = find_receipt(store, key);

    if (receipt == NULL || !receipts_is_one(receipt)) return false;
    record_begin(out, RECORD_TOMBSTONE, key->db,
                 name_in(target, key->hash, name), receipt->stamp);
    return true;
}
