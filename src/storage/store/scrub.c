/*
 * Find and drop damaged entries, and inject damage for tests.
 */
#include "storage/store/scrub.h"

#include "storage/object/codec.h"
#include "storage/store/entry.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"

bool
store_damage_drop(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);
    uint64_t digest = found.slot->digest;

    if (found.place.bucket == NULL) return false;
    entry_drop(store, &found, place_object(found.place), key->hash, 0);
    found.slot->digest = digest;
    return true;
}

bool
store_damage_flip(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);
    struct object *object;
    struct bytes value;

    if (found.place.bucket == NULL) return false;
    object = place_object(found.place);
    value = object_value(object);
    if (value.size == 0 || object_is_indirect(object)) {
        object->check ^= 1;
    } else {
        char *memory = (char *)object + (value.data - (const char *)object);

        memory[value.size / 2] ^= 1;
    }
    return true;
}

/* Its value was on disk alone, in a segment that went without it. */
static bool
is_lost(const struct object *object, uint64_t first)
{
    return object_location(object) == LOCATION_DISK &&
           object_place(object) < first;
}

static bool
is_intact(const struct store *store, const struct object *object)
{
    return codec_is_used(object)
               ? codec_verify(store->compression.dictionaries,
                              object_value(object), object->check)
               : object->check == object_checksum(object);
}

struct scrub {
    const struct mapped_heap *spared; /* may be NULL */
    bool has_skipped;
    uint64_t bytes;
};

static bool
scrub_table(struct store *store, struct slot *slot, struct table *table,
            struct scrub *scrub)
{
    uint64_t first = observer_first_place(store);
    bool has_gone = false;
    uint32_t b, i;

    for (b = 0; b < table->bucket_count; b++) {
        table_prefetch_values(table, b);
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[b], i}, 0, false};
            struct object *object;

            if (found.place.bucket->entry[i] == 0) continue;
            object = place_object(found.place);
            if (mapped_heap_has(scrub->spared, object)) {
                scrub->has_skipped = true;
                scrub->bytes += sizeof(*object);
                continue;
            }
            scrub->bytes += codec_is_used(object) ? codec_plain_bytes(object)
                                                  : object_bytes(object);
            if (is_intact(store, object) && !is_lost(object, first)) continue;
            entry_unlink(store, &found, object,
                         lookup_object_hash(store, object),
                         stamp_wall_ms(slot->clock));
            has_gone = true;
            atomic_fetch_add_explicit(&store->ring->damaged, 1,
                                      memory_order_relaxed);
        }
    }
    if (has_gone) slot_shrink_table(store, table);
    return has_gone;
}

static bool
scrub_slot(struct store *store, uint32_t slot_at, struct scrub scrub,
           uint64_t *bytes_read)
{
    struct slot *slot = &store->slots[slot_at];
    uint64_t digest;
    bool is_wrong = false;
    uint32_t i;

    ASSERT(store->ring != NULL);
    for (i = 0; slot->used > 0 && i < slot_table_count(slot);) {
        struct table *table = slot_table(slot, i);

        if (scrub_table(store, slot, table, &scrub)) is_wrong = true;
        i += 1u << (dir_bits(slot) - table->depth);
    }
    if (bytes_read != NULL) *bytes_read += scrub.bytes;
    if (scrub.has_skipped && !is_wrong) return false;
    digest = store_range_digest(store, slot_at, 0, 0, NULL);
    digest ^= floors_digest(store, slot_at);
    if (digest != slot->digest) is_wrong = true;
    slot->digest = digest;
    return is_wrong;
}

bool
store_scrub_slot(struct store *store, uint32_t slot, uint64_t *bytes_read)
{
    return scrub_slot(store, slot, (struct scrub){0}, bytes_read);
}

bool
scrub_resident(struct store *store, uint32_t slot, uint64_t *bytes_read)
{
    return scrub_slot(store, slot, (struct scrub){.spared = store->heads},
                      bytes_read);
}
