/*
 * Find and drop damaged entries, and inject damage for tests.
 */
#include "store/state.h"

#include "store/entry.h"
#include "store/flush.h"
#include "store/lookup.h"
#include "store/observer.h"
#include "store/replicate.h"
#include "store/slot.h"
#include "store/store.h"
#include "store/table.h"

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
scrub_table(struct store *store, struct slot *slot, struct table *table,
            uint64_t *bytes)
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
            *bytes += object_bytes(object);
            if (object->check == object_checksum(object) &&
                !is_lost(object, first)) {
                continue;
            }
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

bool
store_scrub_slot(struct store *store, uint32_t slot_at, uint64_t *bytes_read)
{
    struct slot *slot = &store->slots[slot_at];
    uint64_t digest = 0, bytes = 0;
    bool is_wrong = false;
    uint32_t i;

    ASSERT(store->ring != NULL);
    for (i = 0; slot->used > 0 && i < slot_table_count(slot);) {
        struct table *table = slot_table(slot, i);

        if (scrub_table(store, slot, table, &bytes)) is_wrong = true;
        i += 1u << (dir_bits(slot) - table->depth);
    }
    digest = store_range_digest(store, slot_at, 0, 0, NULL);
    digest ^= floors_digest(store, slot_at);
    if (digest != slot->digest) is_wrong = true;
    slot->digest = digest;
    if (bytes_read != NULL) *bytes_read += bytes;
    return is_wrong;
}
