/*
 * A hand visits all entries about once a minute and compresses the values that
 * stayed cold since its last visit. A read decompresses a value until it is
 * cold again.
 *
 *     | header | key | value |  <-->  | header | key | u32 value bytes | LZ4 |
 *
 * The log stores objects as they are, so compaction writes them compressed.
 * With a disk tier, cold values go to disk instead.
 */
#include "store/compression.h"

#include "base/memory.h"
#include "base/pack.h"
#include "object/checksum.h"
#include "store/entry.h"
#include "store/eviction/heat.h"
#include "store/lookup.h"
#include "store/rules.h"
#include "store/slot.h"
#include "store/store.h"
#include "store/table.h"
#include "store/tier.h"

#include <string.h>

enum {
    PACK_LEAST = 256,        /* bytes of a value */
    PACK_MOST = 1024 * 1024, /* larger ones would keep their slot's lock */
    PACK_SMALL = 16 * 1024,  /* without asking for memory */
    TURN_TICKS = 600,        /* of the hand, a minute */
    TICK_LEAST = 256,        /* entries in a tick */
    TICK_PACKS = 256,        /* of them packed, or tried: some milliseconds */
    LOOK_BUCKETS = 8,        /* under one lock */
};

static bool
is_compressible(const struct object *object)
{
    const uint32_t more = OBJECT_VECTOR | OBJECT_SIBLINGS | OBJECT_TOMBSTONE;
    size_t size = object_value(object).size;

    return (object_form(object) | FORM_INLINE) == FORM_INLINE &&
           (object->flags & more) == 0 && size >= PACK_LEAST &&
           size <= PACK_MOST;
}

/* In small values. */
static uint32_t
effort(const struct object *object)
{
    return 1 + (uint32_t)(object_value(object).size / PACK_SMALL);
}

bool
compression_compress(struct store *store, struct found *found)
{
    const struct object *object = place_object(found->place);
    struct bytes value = object_value(object);
    uint32_t size = (uint32_t)value.size;
    char small[PACK_SMALL], *room = small;
    size_t most = size - size / 8, packed;
    bool is_compressed = false;

    if (!is_compressible(object)) return false;
    if (most > sizeof(small)) room = mem_try(most);
    if (room == NULL) return false;
    packed = pack_bytes(value, room + 4, most - 4);
    if (packed > 0) {
        memcpy(room, &size, 4);
        is_compressed = entry_convert(store, found, FORM_COMPRESSED,
                                      bytes_of(room, packed + 4)) != NULL;
    }
    if (room != small) mem_free(room);
    return is_compressed;
}

bool
compression_decode(struct bytes packed, uint32_t check, char *room,
                   uint32_t most, uint32_t *size)
{
    if (packed.size < 4) return false;
    memcpy(size, packed.data, 4);
    packed = bytes_of(packed.data + 4, packed.size - 4);
    return *size <= most && unpack_bytes(packed, room, *size) &&
           checksum_of(bytes_of(room, *size)) == check;
}

/* What was packed: in `small`, or to be freed. NULL: there is no memory, or
 * this is not what `check` was made of. */
static char *
unpack(struct bytes packed, uint32_t check, char small[PACK_SMALL],
       uint32_t *size)
{
    char *room = small;

    if (packed.size < 4) return NULL;
    memcpy(size, packed.data, 4);
    if (*size > PACK_MOST) return NULL;
    if (*size > PACK_SMALL) room = mem_try(*size);
    if (room == NULL) return NULL;
    if (compression_decode(packed, check, room, *size, size)) return room;
    if (room != small) mem_free(room);
    return NULL;
}

bool
compression_verify(struct bytes packed, uint32_t check)
{
    char small[PACK_SMALL];
    uint32_t size;
    char *value = unpack(packed, check, small, &size);

    if (value != small) mem_free(value);
    return value != NULL;
}

struct object *
compression_decompress(struct store *store, struct found *found)
{
    const struct object *packed = place_object(found->place);
    char small[PACK_SMALL];
    uint32_t size;
    char *value = unpack(object_value(packed), packed->check, small, &size);
    struct object *object = NULL;

    if (value != NULL) {
        object = entry_convert(store, found, FORM_PLAIN, bytes_of(value, size));
    } else {
        store_note_unreadable(
            store,
            lookup_key_of(store, slot_index(store, found->slot), packed));
    }
    if (value != small) mem_free(value);
    return object;
}

/* ---- the hand ---- */

/* As cold as it was a turn ago: it says so by its heat. */
static bool
has_stayed_cold(struct place place)
{
    uint32_t heat = place_heat(place);

    if (heat == HEAT_WRITTEN) {
        place_set_heat(place, HEAT_MAIN);
        return false;
    }
    if (heat == HEAT_FRESH || (heat > HEAT_MAIN && heat <= HEAT_TOP)) {
        place_set_heat(place, heat == HEAT_FRESH ? HEAT_AGED : heat - 1);
        return false;
    }
    return heat == HEAT_AGED || heat == HEAT_MAIN;
}

static bool
should_compress(const struct store *store, struct place place)
{
    struct bytes name = object_key(place_object(place));

    return has_stayed_cold(place) &&
           !(rules_for_key(store, name) & STORE_RULE_UNCOMPRESSED);
}

static uint64_t
saving_of(const struct object *object)
{
    uint32_t size;

    if ((object_form(object) | FORM_INLINE) != FORM_INLINE_COMPRESSED) return 0;
    memcpy(&size, object_value(object).data, sizeof(size));
    return size - min_u64(size, object_value(object).size);
}

/* Some buckets of the slot at the hand; returns how many entries it saw. */
static uint32_t
look_on(struct store *store, struct hand *hand, uint32_t *compresses)
{
    uint32_t at = hand->slot, seen = 1, looked, i;
    struct slot *slot = &store->slots[at];
    uint64_t saved = 0, gained = 0;
    struct table *table;

    if (!store_visit_slot(store, at)) return UINT32_MAX; /* ends the tick */
    table = slot_hand_table(slot, hand);
    for (looked = 0; table != NULL && looked < LOOK_BUCKETS; looked++) {
        table_prefetch_objects(table, hand->bucket);
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[hand->bucket], i}, 0, false};

            if (found.place.bucket->entry[i] == 0) continue;
            seen++;
            saved += saving_of(place_object(found.place));
            if (!should_compress(store, found.place) ||
                !is_compressible(place_object(found.place)))
                continue;
            *compresses += effort(place_object(found.place)); /* in vain, too */
            if (compression_compress(store, &found))
                gained += saving_of(place_object(found.place));
        }
        if (++hand->bucket == table->bucket_count) break;
    }
    if (slot_hand_table(slot, hand) == NULL) slot_hand_next(store, hand);
    store_unlock(store, at);
    if (saved + gained > 0) {
        store->saved_in_lap += saved + gained;
        store->saved_bytes += gained;
    }
    if (hand->slot < at)
        store->saved_bytes = atomic_exchange(&store->saved_in_lap, 0);
    return seen;
}

void
compression_tick(struct store *store)
{
    uint64_t total = store->slot_count, left;
    uint32_t compresses = 0, db;

    if (!atomic_load_explicit(&store->compresses, memory_order_relaxed)) return;
    for (db = 0; db < store->db_end; db++)
        total += store_count(store, db);
    left = total / TURN_TICKS + TICK_LEAST;
    while (left > 0 && compresses < TICK_PACKS)
        left -=
            min_u64(left, look_on(store, &store->compress_hand, &compresses));
}

uint64_t
compression_saved_bytes(const struct store *store)
{
    return max_u64(store->saved_bytes, store->saved_in_lap);
}

void
store_compress_cold(struct store *store, bool compresses)
{
    atomic_store_explicit(&store->compresses, compresses, memory_order_relaxed);
}
