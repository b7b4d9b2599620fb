#include "storage/store/compression/plain.h"

#include "base/memory.h"
#include "storage/object/codec.h"
#include "storage/store/compression/encoder.h"
#include "storage/store/compression/training.h"
#include "storage/store/counts.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/rules.h"

enum {
    HOT_SHARE = 20,          /* of the data */
    HOT_HEAT = HEAT_TOP - 1, /* three accesses; survives a visit of the hand */
    HOTTEST_PERCENT = 68,    /* of maxmemory; `replicas auto` divides at 70 */
    ARRIVALS_MAX = 8192,     /* in one slot; the hand finds any further ones */
};

static struct plain_slot *
slot_of_store(struct store *store, uint32_t slot)
{
    if (store->compression.slots == NULL) {
        struct plain_slot *none = NULL;
        struct plain_slot *slots =
            mem_must_zero(store->slot_count * sizeof(*slots));

        if (!atomic_compare_exchange_strong(&store->compression.slots, &none,
                                            slots))
            mem_free(slots);
    }
    return &store->compression.slots[slot];
}

struct plain_notes *
plain_ensure_notes(struct store *store, uint32_t slot)
{
    struct plain_slot *own = slot_of_store(store, slot);

    if (own->notes == NULL) own->notes = mem_must_zero(sizeof(*own->notes));
    return own->notes;
}

bool
plain_is_compressible(const struct store *store, const struct object *object)
{
    struct bytes value = object_value(object);
    size_t size = value.size;

    return (object_form(object) | FORM_INLINE) == FORM_INLINE &&
           !(object->flags & (OBJECT_SIBLINGS | OBJECT_TOMBSTONE)) &&
           size >= store->compression.least_bytes && size <= CODEC_VALUE_MAX &&
           (size >= CODEC_VALUE_MIN || store->compression.is_forced ||
            training_wants(store, object, value)) &&
           !(rules_for_key(store, object_key(object)) &
             STORE_RULE_UNCOMPRESSED);
}

bool
plain_may_stay(const struct store *store, struct place place, int64_t more)
{
    const struct compression *compression = &store->compression;

    return heat_of(place) >= HOT_HEAT && !compression->is_forced &&
           compression->hot_share != HOT_SHARE_REVOKED &&
           (more <= 0 ||
            (heat_of(place) == HEAT_TOP &&
             plain_used_bytes(store) + (uint64_t)more <
                 store->evictor.goal_bytes / 100 * HOTTEST_PERCENT) ||
            compression->hot_bytes + more <=
                (int64_t)(heap_taken_bytes(store->heap) / HOT_SHARE));
}

void
plain_charge(struct store *store, uint32_t slot, int64_t bytes)
{
    struct plain_slot *own;

    if (bytes <= 0 && store->compression.slots == NULL) return;
    own = slot_of_store(store, slot);
    if (bytes < -own->hot_bytes) bytes = -own->hot_bytes;
    if (bytes == 0) return;
    own->hot_bytes += bytes;
    counts_add(store, &store->compression.hot_bytes, bytes);
}

void
plain_refund(struct store *store, uint32_t slot, struct place place)
{
    const struct object *object = place_object(place);

    if (heat_of(place) >= HOT_HEAT && plain_is_compressible(store, object))
        plain_charge(store, slot, -(int64_t)object_value(object).size);
}

static void
add_arrival(struct store *store, const struct store_key *key)
{
    const size_t size = sizeof(key->hash);
    struct buf *arrivals;

    if (!plain_is_compressing(store)) {
        plain_require_lap(store);
        return;
    }
    arrivals = &plain_ensure_notes(store, key->slot)->arrivals;
    if (arrivals->used == ARRIVALS_MAX * size) {
        plain_require_lap(store);
    } else if (arrivals->used == 0 ||
               memcmp(arrivals->data + arrivals->used - size, &key->hash,
                      size) != 0) {
        buf_must_add(arrivals, &key->hash, size);
    }
}

NOINLINE void
plain_note_arrival(struct store *store, const struct store_key *key,
                   struct place place, int64_t growth)
{
    if (!plain_is_compressible(store, place_object(place))) return;
    if (plain_may_stay(store, place, growth)) {
        plain_charge(store, key->slot, growth);
        return;
    }
    add_arrival(store, key);
}

void
plain_note_compressed(struct store *store, const struct store_key *key,
                      const struct object *object)
{
    if (!encoder_is_outdated(store, object) || !plain_is_tight(store, 0))
        return;
    add_arrival(store, key);
}

NOINLINE void
plain_count_saving(struct store *store, const struct object *object,
                   int64_t sign)
{
    int64_t bytes = sign * ((int64_t)codec_value_bytes(object) -
                            (int64_t)object_value(object).size);

    counts_add(store, &store->compression.saved_bytes, bytes);
    if (codec_is_logged_plain(object))
        counts_add(store, &store->compression.unlogged_saved_bytes, bytes);
}
