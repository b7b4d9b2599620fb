#include "storage/store/large_values.h"

#include "base/memory.h"
#include "storage/object/checksum.h"
#include "storage/object/codec.h"
#include "storage/object/pins.h"
#include "storage/store/compression/compression.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/state.h"

static_assert((int)LARGE_VALUE_BYTES > (int)HEAP_CELL_MAX,
              "objects in slabs move, so they cannot be pinned");

void
large_values_pin(struct store *store, const struct object *object)
{
    ASSERT(object_is_plain_string(object) && !compression_is_copy(object) &&
           object_value(object).size >= LARGE_VALUE_BYTES);
    pins_add(heap_pins(store->heap), object);
}

void
large_values_unpin(struct store *store, const struct object *object)
{
    pins_remove(heap_pins(store->heap), object);
}

bool
large_values_offer(struct store *store, size_t key_size, size_t size,
                   bool has_expiry, struct large_offer *offer)
{
    size_t at = sizeof(struct object) + key_size +
                object_lead(OBJECT_WIDE | (has_expiry ? OBJECT_EXPIRY : 0) |
                            (store->keeps_places ? OBJECT_PLACED : 0));
    void *block = mem_try(at + size);

    ASSERT(size >= LARGE_VALUE_BYTES);
    if (block == NULL) return false;
    pins_offer(heap_pins(store->heap), block, at + size);
    *offer = (struct large_offer){.object = block,
                                  .value = (char *)block + at,
                                  .size = size,
                                  .room = mem_room(block) - at};
    offer->object->check = 0;
    return true;
}

/* The checksum is cheapest now, while the bytes are in the CPU's cache. */
void
large_values_receive(struct large_offer *offer, struct bytes part)
{
    size_t from = offer->received;

    ASSERT(part.size <= offer->size - from && from < offer->size);
    if (part.data != offer->value + from)
        memcpy(offer->value + from, part.data, part.size);
    offer->received += part.size;
    if (offer->object == NULL) return;
    offer->object->check ^= checksum_of_range(
        bytes_of(offer->value, offer->size), from, offer->received);
}

size_t
large_values_measure(struct store *store, const struct store_key *key,
                     bool any_type)
{
    struct place place = lookup_key(store, key).place;

    if (place.bucket == NULL) return 0;
    if (object_type(place_object(place)) == TYPE_STRING)
        return codec_plain_bytes(place_object(place));
    return any_type ? object_total_bytes(place_object(place)) : 0;
}

size_t
large_values_peek(struct store *store, const struct store_key *key,
                  bool any_type, size_t if_locked)
{
    size_t size;

    if (!store_try_lock_lazily(store, key->slot)) return if_locked;
    size = large_values_measure(store, key, any_type);
    store_unlock(store, key->slot);
    return size;
}

static const struct object *
find_pinnable(struct store *store, const struct store_key *key)
{
    struct place place = lookup_key(store, key).place;
    const struct object *object =
        place.bucket != NULL ? place_object(place) : NULL;

    return object != NULL && object_is_plain_string(object) &&
                   !codec_is_used(object) &&
                   object_value(object).size >= LARGE_VALUE_BYTES
               ? object
               : NULL;
}

bool
large_values_may_pin(struct store *store, const struct store_key *key)
{
    bool may_pin;

    if (!store_try_lock_lazily(store, key->slot)) return false;
    may_pin = find_pinnable(store, key) != NULL;
    store_unlock(store, key->slot);
    return may_pin;
}

static void
give_back(void *store, const void *object)
{
    large_values_unpin(store, object);
}

struct slice
large_values_share(struct store *store, const struct store_key *key,
                   struct stamp stamp)
{
    const struct object *object;
    struct slice value = {0};

    if (!store_try_lock_lazily(store, key->slot)) return value;
    object = find_pinnable(store, key);
    if (object != NULL && object->stamp.bits == stamp.bits) {
        large_values_pin(store, object);
        value = slice_borrow(object_value(object), give_back, store, object);
    }
    store_unlock(store, key->slot);
    return value;
}
