/*
 *     | header | place | key | value ... |    in memory
 *     | header | place | key | u32 bytes |    on disk
 *
 * An entry on disk keeps its header and vector, so expiry, versions, digests
 * and causality need no disk access. `bytes` is how much to read at the place.
 * It includes some slack, because the header may have been longer when it was
 * logged.
 *
 * store_get loads a value synchronously, under the slot's lock. To avoid
 * blocking other clients, commands locate their values first and have them read
 * asynchronously.
 */
#include "storage/persist/disk_tier.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/log/room.h"
#include "storage/object/checksum.h"
#include "storage/object/codec.h"
#include "storage/persist/journal.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/relog.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/counts.h"
#include "storage/store/entry.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/fetch.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/slot.h"
#include "storage/types/image.h"

#include <string.h>

enum {
    AWAY_LEAST = 64,   /* bytes of a value: a smaller one is not worth it */
    HEAD_SLACK = 32,   /* optional parts that an object may have lost since */
    READ_SMALL = 4096, /* read without asking for memory */
    KEY_SHORT = 255,   /* without OBJECT_WIDE */
    SPILL_AT_ONCE = 2 * 1024 * 1024, /* a larger image is logged in steps */
};

struct key_hash {
    uint64_t hash;
    uint32_t slot;
};

struct disk_tier {
    struct store_tier hooks; /* must be first */
    struct disk_tier_io io;
    /* Guarded by the evictor's lock: */
    uint32_t page_hand;   /* next slot whose headers are paged out */
    int64_t page_vain_ms; /* when paging out last found nothing */
    /* Set under the evictor's lock; disk_tier_step's while is_tier_busy: */
    struct key_hash leaving;
    bool is_logging;
};

/* NULL without a disk tier. */
static struct disk_tier *
tier_of(const struct store *store)
{
    return (struct disk_tier *)store->tier;
}

/* ---- moving to disk ---- */

/* Puts a head that is in memory into the file. The slot is locked. */
static bool
page_out(struct store *store, struct place place)
{
    struct object *object = place_object(place);
    size_t bytes;
    void *cell;

    /* before anybody looks there: its page may be out */
    if (place_heat(place) != HEAT_EXTERNAL ||
        mapped_heap_has(store->heads, object))
        return false;
    bytes = object_bytes(object);
    cell = mapped_heap_take(store->heads, bytes);
    if (cell == NULL) return false;
    memcpy(cell, object, bytes);
    place_set_object(place, cell);
    heap_give(store->heap, object, bytes);
    return true;
}

static uint32_t
page_out_slot(struct store *store, uint32_t at)
{
    struct hand hand = {at, 0, 0};
    struct slot *slot = &store->slots[at];
    struct table *table;
    uint32_t count = 0, i;

    if (!store_visit_slot(store, at)) return 0;
    for (; (table = slot_hand_table(slot, &hand)) != NULL; hand.bucket++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[hand.bucket], i};

            if (place.bucket->entry[i] != 0) count += page_out(store, place);
        }
    }
    store_unlock(store, at);
    atomic_fetch_add_explicit(&store->paged_count, count, memory_order_relaxed);
    return count;
}

static bool
page_out_some(struct store *store, int64_t wall_ms)
{
    enum { ENOUGH = 1024, PAUSE_MS = 1000 };
    int64_t waited_ms = wall_ms - tier_of(store)->page_vain_ms;
    uint32_t count = 0, i;

    if (store->heads == NULL || counts_unpaged_headers(store) < ENOUGH)
        return false;
    if (waited_ms >= 0 && waited_ms < PAUSE_MS) return false;
    for (i = 0; i < store->slot_count && count < ENOUGH; i++)
        count += page_out_slot(store,
                               tier_of(store)->page_hand++ % store->slot_count);
    /* they are too large, or the file's disk is full */
    if (count == 0) tier_of(store)->page_vain_ms = wall_ms;
    return count > 0;
}

static bool
can_spill(const struct object *object)
{
    const uint32_t more = OBJECT_SIBLINGS | OBJECT_TOMBSTONE;

    return object_location(object) == LOCATION_MEMORY &&
           !object_is_counter(object) && !object_is_indirect(object) &&
           (object->flags & more) == 0 && object_place(object) != 0 &&
           object_value(object).size >= AWAY_LEAST;
}

static bool
may_log(const struct store *store)
{
    return journal_log(store) != NULL && !store->is_filling &&
           !store_is_disk_full(store) && log_may_grow(journal_log(store)) &&
           log_may_write(journal_log(store));
}

/* Writers may wait for that, so it must not wait for a large element's space.
 */
static bool
may_log_slowly(const struct store *store)
{
    return may_log(store) && !log_refuses_large(journal_log(store));
}

/* Return true if the collection can leave memory once it has been logged. */
static bool
needs_logging(const struct object *object)
{
    const struct collection *collection = object_indirect(object).collection;

    return (collection->logged == NULL || object_place(object) == 0) &&
           (object->flags & OBJECT_PLACED) && cold_is_possible(collection);
}

/* Return false if the image is too large for that, or for the free space. */
static bool
log_at_once(struct store *store, struct found *found)
{
    struct object *object = place_object(found->place);
    uint64_t bytes = image_bytes(object_indirect(object).collection);

    if (bytes > SPILL_AT_ONCE ||
        !log_fits(journal_log(store), bytes + object_bytes(object)))
        return false;
    observer_write(store, slot_index(store, found->slot), object);
    return true;
}

static bool
spill_collection(struct store *store, struct found *found)
{
    const struct object *object = place_object(found->place);
    struct disk_tier *tier = tier_of(store);

    if (needs_logging(object) && may_log(store) && !log_at_once(store, found) &&
        !store_tier_is_busy(store) && may_log_slowly(store)) {
        tier->leaving = (struct key_hash){lookup_object_hash(store, object),
                                          slot_index(store, found->slot)};
        tier->is_logging = false;
        atomic_store(&store->is_tier_busy, true);
    }
    return cold_leave(store, found);
}

/* Return true if the entry has left memory, or will not: a collection that
 * changes while it is logged is not cold. No relog is under way. */
static bool
advance_leaving(struct store *store, struct found *found)
{
    struct disk_tier *tier = tier_of(store);
    struct object *object =
        found->place.bucket != NULL ? place_object(found->place) : NULL;

    if (object == NULL || !object_is_indirect(object)) return true;
    if (needs_logging(object) && !tier->is_logging) {
        if (!journal_has_room(store, object)) return false;
        tier->is_logging = true;
        if (relog_defer(store, tier->leaving.slot, object)) return false;
        observer_write(store, tier->leaving.slot, object);
    }
    (void)cold_leave(store, found);
    return true;
}

void
disk_tier_step(struct store *store, uint64_t bytes)
{
    const struct key_hash key = tier_of(store)->leaving;
    uint64_t written = 0;
    bool is_idle = relog_step(store, bytes, &written), is_over = true;
    struct found found;

    store_lock(store, key.slot);
    found = lookup_by_hash(store, key.slot, key.hash);
    if (may_log_slowly(store)) {
        is_over = is_idle && advance_leaving(store, &found);
    } else if (tier_of(store)->is_logging && !is_idle) {
        journal_end_relog(journal_relog(store)); /* to free its snapshot */
    }
    store_unlock(store, key.slot);
    if (is_over) atomic_store(&store->is_tier_busy, false);
}

bool
disk_tier_spill(struct store *store, struct found *found)
{
    const struct object *object = place_object(found->place);
    uint32_t size;

    if (store->tier == NULL) return false;
    if (object_is_indirect(object)) return spill_collection(store, found);
    if (!can_spill(object)) return false;
    size = (uint32_t)codec_logged_bytes(object) + HEAD_SLACK;
    return entry_convert(store, found, FORM_EXTERNAL, bytes_of(&size, 4)) !=
           NULL;
}

/* True if its value may stay where it is. */
static bool
may_be_left(struct bytes image, const struct object *head, size_t key_bytes)
{
    const uint32_t more =
        OBJECT_VECTOR | OBJECT_SIBLINGS | OBJECT_TOMBSTONE | FORM_COMPRESSED;

    return (head->flags & more) == 0 && (head->flags & OBJECT_PLACED) &&
           key_bytes <= KEY_SHORT &&
           image.size >= sizeof(*head) + object_lead(head->flags) + key_bytes +
                             AWAY_LEAST;
}

struct bytes
disk_tier_header_image(struct bytes image, size_t key_bytes, uint64_t place,
                       char out[DISK_TIER_HEADER_MAX])
{
    const uint32_t size = (uint32_t)image.size;
    struct object head;
    size_t lead, wide;
    char *at = out + sizeof(head);

    memcpy(&head, image.data, sizeof(head));
    if (!may_be_left(image, &head, key_bytes)) return bytes_of(NULL, 0);
    wide = head.flags & OBJECT_WIDE ? 8 : 0;
    lead = object_lead(head.flags) - wide;
    head.flags |= FORM_EXTERNAL;
    if (object_db(&head) < STORE_LOW_DBS) {
        head.flags &= (uint16_t)~OBJECT_WIDE;
        head.key_short = (uint8_t)key_bytes;
        head.value_short = sizeof(size);
    } else {
        const uint32_t lengths[2] = {(uint32_t)key_bytes, sizeof(size)};

        memcpy(at, lengths, sizeof(lengths));
        at += sizeof(lengths);
    }
    memcpy(out, &head, sizeof(head));
    memcpy(at, image.data + sizeof(head) + wide, lead + key_bytes);
    memcpy(at + lead - sizeof(place), &place, sizeof(place));
    at += lead + key_bytes;
    memcpy(at, &size, sizeof(size));
    return bytes_of(out, (size_t)(at + sizeof(size) - out));
}

bool
disk_tier_put_header(struct store *store, struct found *found,
                     const struct store_key *key, struct bytes image,
                     uint64_t place)
{
    char out[DISK_TIER_HEADER_MAX];

    if (store->tier == NULL) return false;
    image = disk_tier_header_image(image, key->name.size, place, out);
    return image.size > 0 &&
           entry_put_image(store, found, key, image, false) == ERR_OK;
}

/* ---- reading from disk ---- */

/* Its value is another matter. */
static bool
is_head_of(const struct object *object, const struct journal_image *image)
{
    return image->stamp.bits == object->stamp.bits &&
           image->db == object_db(object) &&
           bytes_equal(image->key, object_key(object));
}

/* True if the image is of this very version. */
static bool
is_version_of(const struct object *object, const struct journal_image *image)
{
    return is_head_of(object, image) &&
           (image->is_compressed
                ? codec_verify(NULL, image->value, object->check)
                : checksum_of(image->value) == object->check);
}

bool
disk_tier_plain_value(const struct object *object, struct bytes read,
                      struct bytes *value)
{
    struct journal_image image;

    if (!journal_image(read, &image) || image.is_compressed ||
        !is_version_of(object, &image))
        return false;
    *value = image.value;
    return true;
}

static struct object *
bring_back(struct store *store, struct found *found, struct bytes bytes)
{
    const struct object *object = place_object(found->place);
    struct journal_image image;

    if (!journal_image(bytes, &image) || !is_version_of(object, &image)) {
        store_note_unreadable(
            store,
            lookup_key_of(store, slot_index(store, found->slot), object));
        return NULL;
    }
    atomic_fetch_add_explicit(&store->fetched, 1, memory_order_relaxed);
    return entry_convert(store, found,
                         image.is_compressed ? FORM_COMPRESSED : FORM_PLAIN,
                         image.value);
}

/* As the log has it, which may be packed. */
static struct object *
read_back(struct store *store, struct found *found)
{
    const struct object *away = place_object(found->place);
    size_t size = object_external_bytes(away);
    char small[READ_SMALL], *room = small;
    struct object *object = NULL;

    if (object_location(away) != LOCATION_DISK) return NULL;
    if (size > sizeof(small)) room = mem_try(size);
    if (room == NULL) return NULL;
    size = tier_of(store)->io.read(tier_of(store)->io.self, object_place(away),
                                   room, size);
    object = bring_back(store, found, bytes_of(room, size));
    if (room != small) mem_free(room);
    return object;
}

/* A copy of the old image would undo the changes until they are copied too. */
static uint64_t
relog_changed(struct store *store, uint32_t slot, struct found *found)
{
    uint64_t size =
        LOG_FRAME_BYTES + object_external_bytes(place_object(found->place));
    struct object *object = cold_fetch(store, found);

    if (object == NULL) return 0;
    observer_write(store, slot, object);
    (void)cold_leave(store, found);
    return size;
}

uint64_t
disk_tier_relog(struct store *store, uint32_t slot, struct object *object,
                struct bytes bytes)
{
    struct store_key key = lookup_key_of(store, slot, object);
    struct found found = lookup_key(store, &key);
    uint64_t size;

    ASSERT(found.place.bucket != NULL);
    if (cold_has_changes(object)) return relog_changed(store, slot, &found);
    if (object_is_cold_collection(object))
        return relog_cold(store, &key, object);
    object = bytes.size > 0 ? bring_back(store, &found, bytes)
                            : read_back(store, &found);
    if (object == NULL) return 0;
    size = LOG_FRAME_BYTES + object_bytes(object);
    observer_write(store, slot, object);
    (void)disk_tier_spill(store, &found);
    return size;
}

struct look {
    const struct store *store;
    struct disk_extent *extent;
    bool is_out;
};

static void
look_at_head(void *context, struct object *head)
{
    struct look *look = context;
    const struct disk_tier_io *tier = &tier_of(look->store)->io;

    if (look->is_out || !mapped_heap_has(look->store->heads, head)) return;
    look->extent->is_collection = false;
    look->extent->bytes = (uint32_t)mapped_heap_reach(look->store->heads, head);
    look->is_out = tier->is_out(tier->heads.self, head, look->extent->bytes,
                                &look->extent->place);
}

bool
disk_tier_locate_header(struct store *store, const struct store_key *key,
                        struct disk_extent *extent)
{
    struct look look = {store, extent, false};
    const struct table *table =
        slot_table_of(&store->slots[key->slot], key->hash);
    uint32_t tag = hash_tag(key->hash, table->depth);

    if (store_paged_count(store) == 0 || tier_of(store)->io.is_out == NULL)
        return false;
    table_visit_tags(table, tag, tag + 1, look_at_head, &look);
    return look.is_out;
}

bool
disk_tier_locate(struct store *store, const struct store_key *key,
                 struct disk_extent *extent)
{
    struct found found;
    const struct object *object;

    if (atomic_load_explicit(&store->external_count, memory_order_relaxed) == 0)
        return false;
    found = lookup_key(store, key);
    if (found.place.bucket == NULL || place_heat(found.place) != HEAT_EXTERNAL)
        return false;
    object = place_object(found.place);
    if (object_is_stub(object)) return false;
    extent->is_collection = object_is_cold_collection(object);
    extent->place = extent->is_collection
                        ? cold_pieces_at(cold_pieces(object), 0).place
                        : object_place(object);
    extent->bytes = object_external_bytes(object);
    return true;
}

/* The read that has caused the load does not count as a second access. */
static void
note_arrival(struct found *found)
{
    uint32_t heat = place_heat(found->place);

    if (heat == HEAT_FRESH) place_set_heat(found->place, HEAT_ARRIVED);
    if (heat == HEAT_MAIN) place_set_heat(found->place, HEAT_RETURNED);
}

/* For a command that comes now. */
static bool
fetch_ahead(struct store *store, struct found *found, struct bytes bytes)
{
    const struct object *object = bytes.size > 0
                                      ? bring_back(store, found, bytes)
                                      : fetch_object(store, found);

    if (object != NULL) note_arrival(found);
    return object != NULL;
}

bool
disk_tier_fetch(struct store *store, const struct store_key *key,
                int64_t wall_ms)
{
    struct found found = lookup_key(store, key);

    if (found.place.bucket == NULL || place_heat(found.place) != HEAT_EXTERNAL)
        return true;
    return object_is_expired(place_object(found.place), wall_ms) ||
           fetch_ahead(store, &found, bytes_of(NULL, 0));
}

bool
disk_tier_fetch_cached(struct store *store, const struct store_key *key,
                       const struct disk_extent *extent)
{
    struct found found = lookup_key(store, key);
    char room[READ_SMALL];

    if (found.place.bucket == NULL || place_heat(found.place) != HEAT_EXTERNAL)
        return true;
    return store->tier != NULL && tier_of(store)->io.read_cached != NULL &&
           !extent->is_collection && extent->bytes <= sizeof(room) &&
           object_place(place_object(found.place)) == extent->place &&
           tier_of(store)->io.read_cached(tier_of(store)->io.self,
                                          extent->place, room, extent->bytes) &&
           fetch_ahead(store, &found, bytes_of(room, extent->bytes));
}

/* The image's value into `room`; false: it is too large, or damaged. */
static bool
pass_value(const struct journal_image *image, uint32_t check,
           struct disk_tier_buffer *room)
{
    struct bytes value = image->value;

    if (image->is_compressed) {
        return codec_decode(NULL, value, check, room->value,
                            sizeof(room->value), &room->value_bytes);
    }
    if (value.size > sizeof(room->value) || checksum_of(value) != check)
        return false;
    memcpy(room->value, value.data, value.size);
    room->value_bytes = (uint32_t)value.size;
    return true;
}

/* Return true if a value should return to memory: it was read recently, or
 * nothing has to leave for it. */
static bool
is_worth_memory(const struct store *store, uint64_t hash, uint64_t bytes)
{
    return !heat_has_ghosts(store) || heat_is_ghost(store, hash) ||
           !store_tier_lacks(store, bytes);
}

struct object *
disk_tier_read_through(struct store *store, const struct store_key *key,
                       struct disk_tier_buffer *room, int64_t wall_ms)
{
    const uint32_t kept =
        OBJECT_DB_MASK | OBJECT_RAW | OBJECT_TEXT | FORM_INLINE;
    struct found found = lookup_key(store, key);
    struct object *away, *object = (struct object *)(void *)room->head;
    struct journal_image image;
    char read[READ_SMALL];
    size_t size;

    if (found.place.bucket == NULL || place_heat(found.place) != HEAT_EXTERNAL)
        return NULL;
    away = place_object(found.place);
    size = object_external_bytes(away);
    if (store->tier == NULL || tier_of(store)->io.read_cached == NULL ||
        size > sizeof(read) || object_is_cold_collection(away) ||
        object_is_hidden(away, wall_ms) ||
        is_worth_memory(store, key->hash, size) ||
        !tier_of(store)->io.read_cached(tier_of(store)->io.self,
                                        object_place(away), read, size) ||
        !journal_image(bytes_of(read, size), &image) ||
        !is_head_of(away, &image) || !pass_value(&image, away->check, room)) {
        return NULL;
    }
    *object = (struct object){
        .stamp = away->stamp,
        .check = away->check,
        .flags = (uint16_t)((away->flags & kept) | FORM_PLAIN | OBJECT_WIDE),
        .key_short = (uint8_t)(key->db / STORE_LOW_DBS),
    };
    room->key_bytes = 0;
    heat_add_ghost(store, key->hash);
    atomic_fetch_add_explicit(&store->fetched, 1, memory_order_relaxed);
    return object;
}

bool
disk_tier_finish_fetch(struct store *store, const struct store_key *key,
                       const struct disk_extent *extent, struct bytes bytes)
{
    struct found found;
    bool is_there = true;

    store_lock(store, key->slot);
    found = lookup_key(store, key);
    if (found.place.bucket != NULL &&
        place_heat(found.place) == HEAT_EXTERNAL &&
        object_place(place_object(found.place)) == extent->place) {
        /* nothing was read: that is told, and not tried again here */
        is_there = bytes.size > 0 ? fetch_ahead(store, &found, bytes)
                                  : bring_back(store, &found, bytes) != NULL;
    }
    store_unlock(store, key->slot);
    return is_there;
}

/* ---- collections ---- */

bool
disk_tier_begin_load(struct store *store, const struct store_key *key,
                     struct cold_load *load)
{
    struct found found;
    bool is_cold;

    store_lock(store, key->slot);
    found = lookup_key(store, key);
    is_cold = found.place.bucket != NULL &&
              object_is_cold_collection(place_object(found.place));
    if (is_cold) cold_load_begin(load, store, place_object(found.place));
    store_unlock(store, key->slot);
    return is_cold;
}

bool
disk_tier_finish_load(struct store *store, const struct store_key *key,
                      struct cold_load *load)
{
    struct found found;
    bool is_fine = true;

    store_lock(store, key->slot);
    found = lookup_key(store, key);
    if (found.place.bucket != NULL &&
        place_heat(found.place) == HEAT_EXTERNAL) {
        is_fine = cold_load_finish(load, store, &found);
        note_arrival(&found);
    }
    store_unlock(store, key->slot);
    return is_fine;
}

/* ---- attaching ---- */

static size_t
read_log(struct store *store, uint64_t place, char *out, size_t size)
{
    return tier_of(store)->io.read(tier_of(store)->io.self, place, out, size);
}

static void
free_tier(struct store_tier *hooks)
{
    mem_free(hooks->reads);
    mem_free(hooks);
}

void
disk_tier_attach(struct store *store, const struct disk_tier_io *io)
{
    struct disk_tier *tier;

    ASSERT(io->read != NULL);
    store_lock_all(store);
    tier = tier_of(store);
    if (tier == NULL) {
        tier = mem_must_zero(sizeof(*tier));
        /* One by one, so that the unused counters do not become resident. */
        tier->hooks.spill = disk_tier_spill;
        tier->hooks.load = read_back;
        tier->hooks.page_out = page_out_some;
        tier->hooks.read = read_log;
        tier->hooks.free = free_tier;
    }
    tier->io = *io;
    store->tier = &tier->hooks;
    store->keeps_places = true;
    if (store->heads == NULL && io->heads.grow != NULL)
        store->heads = mapped_heap_new(&io->heads);
    store_unlock_all(store);
}
