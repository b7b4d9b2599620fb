/*
 * Every frame is validated first. Whatever its bytes, the worst outcome is that
 * it is counted as unknown.
 */
#include "storage/persist/recovery.h"

#include "base/err.h"
#include "storage/object/checksum.h"
#include "storage/object/siblings.h"
#include "storage/persist/collection_recovery.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/journal_format.h"
#include "storage/store/compression/compression.h"
#include "storage/store/databases.h"
#include "storage/store/entry.h"
#include "storage/store/flush.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/pinning.h"
#include "storage/store/shed.h"
#include "storage/store/slot.h"
#include "storage/types/image.h"
#include "storage/version/counter.h"

#include <string.h>

enum { ENTRIES_AT_ONCE = 64, GROWTH_MAX = 1024 * 1024 };

/* Clocks count on from every stamp they hear of: none may be near the end. */
#define STAMP_LIMIT (UINT64_C(1) << 63)

void
recovery_begin(struct store *store, uint32_t threads)
{
    store->is_filling = true;
    if (store->tier == NULL) /* else any thread moves objects of any slot */
        heap_fill_begin(store->heap, threads);
}

void
recovery_end(struct store *store)
{
    uint32_t at, i;

    store->is_filling = false;
    compression_expect(store, 0);
    heap_fill_end(store->heap);
    for (at = 0; at < store->slot_count; at++) {
        struct slot *slot = &store->slots[at];

        store_lock(store, at);
        for (i = 0; i < slot_table_count(slot);) {
            struct table *table = slot_table(slot, i);
            int64_t before = table->bucket_count;

            table_fit(table);
            slot_count_buckets(store, (int64_t)table->bucket_count - before);
            i += 1u << (dir_bits(slot) - table->depth);
        }
        store_unlock(store, at);
    }
}

/* ---- objects ---- */

/* An object's parts as they lie in a frame, where nothing is aligned. */
struct image {
    uint32_t flags, db;
    struct bytes key;
    struct stamp stamp;
    struct bytes value, vector, siblings;
    bool is_stub;
};

static bool
read_tail(struct wire_reader *reader, struct image *image)
{
    if (image->flags & OBJECT_VECTOR) {
        uint32_t count = wire_u8(reader);

        image->vector = wire_take(reader, 8 * (size_t)count);
        if (reader->is_bad || count == 0 ||
            !vector_ok(image->vector, image->stamp)) {
            return false;
        }
    }
    if (image->flags & OBJECT_SIBLINGS) {
        image->siblings = wire_take(reader, wire_u32(reader));
        if (reader->is_bad || image->siblings.size == 0 ||
            !siblings_ok(image->siblings)) {
            return false;
        }
    }
    return wire_is_done(reader);
}

static bool
is_stamp(uint64_t bits)
{
    return bits > 0 && bits < STAMP_LIMIT;
}

/* As object_checksum() has it. */
static uint32_t
check_of(const struct image *image)
{
    uint32_t check =
        image->flags & OBJECT_TOMBSTONE ? 0 : checksum_of(image->value);

    if (LIKELY(image->siblings.size == 0)) return check;
    return check ^ siblings_check(image->siblings);
}

/* Whether it can be unpacked shows when somebody does. */
static bool
compressed_ok(const struct image *image)
{
    return image->value.size > 4 &&
           bytes_little(image->value.data, 4) <= STORE_VALUE_MAX &&
           !(image->flags & (OBJECT_VECTOR | OBJECT_SIBLINGS));
}

/* In memory there is how much to read from where: head, key and value. */
static bool
external_ok(const struct image *image)
{
    const uint32_t more = OBJECT_VECTOR | OBJECT_SIBLINGS | OBJECT_TOMBSTONE;
    const size_t most = sizeof(struct object) + object_lead(UINT32_MAX) +
                        image->key.size + STORE_VALUE_MAX;

    return image->value.size == 4 &&
           bytes_little(image->value.data, 4) <= most &&
           (image->flags & OBJECT_PLACED) && (image->flags & more) == 0;
}

/* It has the size and the checksum of its value. */
static bool
is_stub(const struct image *image, uint32_t check)
{
    const uint32_t more = OBJECT_SIBLINGS | OBJECT_TOMBSTONE;

    return (image->flags & (OBJECT_FORM_MASK | more)) == FORM_EXTERNAL &&
           image->value.size == OBJECT_STUB_BYTES &&
           bytes_little(image->value.data, 4) - 1 < STORE_VALUE_MAX &&
           bytes_little(image->value.data + 4, 4) == check;
}

/* A compressed or external one is covered by its checksum. */
static bool
inline_ok(const struct image *image)
{
    const uint32_t more = OBJECT_VECTOR | OBJECT_SIBLINGS | OBJECT_TOMBSTONE |
                          OBJECT_EXPIRY_STAMP;
    uint32_t form = image->flags & OBJECT_FORM_MASK;

    if (form == FORM_INDIRECT || (image->flags & more)) return false;
    return form != FORM_INLINE ||
           image_inline_ok(object_inline_type(image->flags), image->value);
}

/* What the object says of itself fits together. */
static bool
read_image(struct bytes bytes, bool is_short, struct image *image)
{
    struct wire_reader reader = wire_reader(bytes);
    uint32_t key_bytes, value_bytes, form, check;

    image->vector = image->siblings = bytes_of(NULL, 0);
    image->stamp.bits = wire_u64(&reader);
    check = wire_u32(&reader);
    image->flags = wire_u16(&reader);
    key_bytes = wire_u8(&reader);
    image->db = object_db_of(image->flags, key_bytes);
    if (image->db >= STORE_DBS) return false;
    value_bytes = wire_u8(&reader);
    if (image->flags & OBJECT_WIDE) {
        key_bytes = wire_u32(&reader);
        value_bytes = wire_u32(&reader);
    }
    if ((image->flags & OBJECT_EXPIRY) && (int64_t)wire_u64(&reader) < 0)
        return false;
    if ((image->flags & OBJECT_EXPIRY_STAMP) && !is_stamp(wire_u64(&reader)))
        return false;
    if (image->flags & OBJECT_PLACED) (void)wire_u64(&reader);
    image->key = wire_take(&reader, key_bytes);
    image->value = wire_take(&reader, value_bytes);
    form = image->flags & OBJECT_FORM_MASK;
    if (reader.is_bad || !is_stamp(image->stamp.bits)) return false;
    if (image->key.size > STORE_KEY_MAX || image->value.size > STORE_VALUE_MAX)
        return false;
    if (form & FORM_INLINE) {
        if (!inline_ok(image)) return false;
        form &= ~(uint32_t)FORM_INLINE;
    }
    image->is_stub = is_stub(image, check);
    if (form == FORM_EXTERNAL && !image->is_stub)
        return is_short && external_ok(image) && wire_is_done(&reader);
    if ((image->flags & OBJECT_EXPIRY_STAMP) && !(image->flags & OBJECT_EXPIRY))
        return false;
    if (image->flags & OBJECT_TOMBSTONE) {
        if (form != FORM_PLAIN || image->value.size > 0) return false;
    } else if (form == FORM_COMPRESSED && !compressed_ok(image)) {
        return false;
    } else if (form == FORM_COUNTER &&
               (!counter_ok(image->value) ||
                counter_newest(image->value).bits != image->stamp.bits)) {
        return false;
    }
    return read_tail(&reader, image) &&
           (form == FORM_COMPRESSED || image->is_stub ||
            check == check_of(image));
}

/* A whole entry that nothing leads to any more. */
static void
drop(struct store *store, const struct store_key *key, int64_t wall_ms)
{
    struct found found = lookup_key(store, key);

    if (found.place.bucket == NULL) return;
    entry_drop(store, &found, place_object(found.place), key->hash, wall_ms);
}

/* `place` 0: it is in the object. */
static int
load_object(struct store *store, const struct recovery *recovery, uint32_t slot,
            struct bytes bytes, uint64_t place, int64_t wall_ms)
{
    struct object *object;
    struct store_key key;
    struct image image;
    struct found found;
    int err;

    if (!read_image(bytes, place == 0, &image)) return ERR_SYNTAX;
    key = recovery->key != NULL ? *recovery->key
                                : store_key(store, image.db, image.key);
    if (!store_key_as_logged(store, &key, slot)) return ERR_SYNTAX;
    store_learn(store, slot, image.stamp);
    if (store->ring == NULL &&
        (image.is_stub || image.flags & OBJECT_TOMBSTONE)) {
        drop(store, &key, wall_ms); /* of a life in a ring */
        return ERR_OK;
    }
    found = lookup_key(store, &key);
    if (place == 0 || !recovery->leaves_values ||
        !disk_tier_put_header(store, &found, &key, bytes, place)) {
        err = entry_put_image(store, &found, &key, bytes,
                              image.flags & OBJECT_TOMBSTONE);
        if (err != ERR_OK) return err;
    }
    object = place_object(found.place);
    if (place != 0 && (object->flags & OBJECT_PLACED))
        memcpy(object_place_at(object), &place, 8);
    store_learn(store, slot, object_newest(object));
    return ERR_OK;
}

/* ---- the others ---- */

/* The key at the end of a payload. */
static bool
read_key(struct store *store, struct wire_reader *reader, uint32_t slot,
         struct store_key *key)
{
    uint32_t db = wire_u8(reader);
    struct bytes name = wire_rest(reader);

    if (reader->is_bad) return false;
    if (name.size == 0) name = BYTES_LIT("");
    *key = store_key(store, db, name);
    return store_key_as_logged(store, key, slot);
}

static int
load_expiry(struct store *store, uint32_t slot, struct wire_reader *reader)
{
    int64_t expire_ms = (int64_t)wire_u64(reader);
    struct stamp stamp = {wire_u64(reader)};
    uint64_t before = wire_u64(reader);
    struct store_key key;
    struct found found;

    if (!read_key(store, reader, slot, &key)) return ERR_SYNTAX;
    if (expire_ms < 0 || !is_stamp(stamp.bits)) return ERR_SYNTAX;
    store_learn(store, slot, stamp);
    found = lookup_key(store, &key);
    /* another version: the right one follows, whole */
    if (found.place.bucket == NULL ||
        object_is_collection(place_object(found.place)) ||
        object_version(place_object(found.place)) != before) {
        return ERR_OK;
    }
    return entry_put_expiry(store, &found, &key, expire_ms, stamp);
}

static int
load_gone(struct store *store, uint32_t slot, uint32_t flags,
          struct wire_reader *reader, int64_t wall_ms)
{
    struct stamp stamp = {wire_u64(reader)};
    struct store_key key;

    if (!read_key(store, reader, slot, &key)) return ERR_SYNTAX;
    if (stamp.bits >= STAMP_LIMIT) return ERR_SYNTAX;
    store_learn(store, slot, stamp);
    drop(store, &key, wall_ms);
    if (store->ring != NULL && (flags & JOURNAL_IS_EVICTED))
        store_raise_evicted(store, slot, stamp);
    return ERR_OK;
}

struct floor {
    int32_t db; /* below 0: all */
    struct stamp stamp;
};

static bool
is_below(const void *context, const struct object *object)
{
    const struct floor *floor = context;

    return databases_include(floor->db, object_db(object)) &&
           object_newest(object).bits <= floor->stamp.bits;
}

static int
load_floor(struct store *store, uint32_t slot, struct wire_reader *reader,
           int64_t wall_ms)
{
    struct floor floor = {.stamp = {wire_u64(reader)}};

    if (!journal_read_dbs(wire_rest(reader), &floor.db) ||
        floor.db == OBSERVER_WIPE_FLOORS || !is_stamp(floor.stamp.bits)) {
        return ERR_SYNTAX;
    }
    if (store->ring != NULL) {
        flush_raise_floors(store, slot, floor.db, floor.stamp, wall_ms);
    } else { /* of a life in a ring; written again, it follows newer keys */
        store_learn(store, slot, floor.stamp);
        flush_matching(store, &store->slots[slot], is_below, &floor, wall_ms);
    }
    return ERR_OK;
}

static int
load_wipe(struct store *store, uint32_t slot, struct wire_reader *reader,
          int64_t wall_ms)
{
    int32_t db;

    if (!journal_read_dbs(wire_rest(reader), &db)) return ERR_SYNTAX;
    if (db == OBSERVER_WIPE_FLOORS) {
        flush_reset_floors(store, slot);
    } else if (store->ring != NULL && db < 0) {
        store_forget_slot(store, slot);
    } else {
        flush_entries(store, &store->slots[slot], db, wall_ms);
    }
    return ERR_OK;
}

static bool
has_hash(struct bytes hashes, uint64_t hash)
{
    size_t from = 0, to = hashes.size / 8;

    while (from < to) {
        size_t at = from + (to - from) / 2;
        uint64_t found = bytes_little(hashes.data + 8 * at, 8);

        if (found == hash) return true;
        if (found < hash) {
            from = at + 1;
        } else {
            to = at;
        }
    }
    return false;
}

static int
load_only(struct store *store, uint32_t slot, struct wire_reader *reader,
          int64_t wall_ms)
{
    uint64_t next = (uint64_t)wire_u32(reader) << 32;
    uint64_t last = (uint64_t)wire_u32(reader) << 32 | UINT32_MAX;
    struct bytes hashes = wire_rest(reader);
    struct store_entry entries[ENTRIES_AT_ONCE];

    if (reader->is_bad || hashes.size % 8 != 0) return ERR_SYNTAX;
    do {
        uint32_t count = store_entries(store, slot, next, ARRAY_LEN(entries),
                                       entries, &next);
        uint32_t i;

        for (i = 0; i < count && entries[i].hash <= last; i++) {
            if (!has_hash(hashes, entries[i].hash)) {
                (void)store_drop_version(store, slot, entries[i].hash,
                                         entries[i].newest, wall_ms);
            }
        }
    } while (next != 0 && next <= last);
    return ERR_OK;
}

/* What a NAMES frame lists. */
struct names {
    uint64_t first, last;
    struct bytes hashes;
};

static bool
is_unlisted(const void *context, const struct object *object)
{
    const struct names *names = context;
    uint64_t name = journal_name(object);

    return name >= names->first && name <= names->last &&
           !has_hash(names->hashes, name);
}

static int
load_names(struct store *store, uint32_t slot, struct wire_reader *reader,
           int64_t wall_ms)
{
    struct names names;

    names.first = (uint64_t)wire_u32(reader) << 32;
    names.last = (uint64_t)wire_u32(reader) << 32 | UINT32_MAX;
    names.hashes = wire_rest(reader);
    if (reader->is_bad || names.hashes.size % 8 != 0) return ERR_SYNTAX;
    flush_matching(store, &store->slots[slot], is_unlisted, &names, wall_ms);
    return ERR_OK;
}

static int
load_evicted(struct store *store, uint32_t slot, struct wire_reader *reader)
{
    struct stamp stamp = {wire_u64(reader)};

    if (!wire_is_done(reader) || !is_stamp(stamp.bits)) return ERR_SYNTAX;
    if (store->ring != NULL) store_raise_evicted(store, slot, stamp);
    return ERR_OK;
}

static int
load_forgotten(struct store *store, uint32_t slot, struct wire_reader *reader)
{
    struct stamp stamp = {wire_u64(reader)};
    struct stamp shed = {wire_is_done(reader) ? 0 : wire_u64(reader)};

    if (!wire_is_done(reader) || !is_stamp(max_u64(stamp.bits, shed.bits)))
        return ERR_SYNTAX;
    if (store->ring == NULL) return ERR_OK;
    if (shed.bits != 0) shed_load_through(store, slot, shed);
    store_set_repaired(store, slot, stamp, stamp);
    store->ring->slots[slot].logged = stamp.bits;
    return ERR_OK;
}

/* Only earlier releases wrote these. */
static int
skip_tenure(struct wire_reader *reader)
{
    struct stamp stamp = {wire_u64(reader)};
    uint32_t is_short = wire_u8(reader);

    if (!wire_is_done(reader) || !is_stamp(stamp.bits) || is_short > 1)
        return ERR_SYNTAX;
    return ERR_OK;
}

static uint64_t
place_of(const struct log_reader *reader, const struct log_frame *frame)
{
    return log_place(reader->id,
                     (uint64_t)(frame->payload.data - reader->bytes.data));
}

/* A footer repeats a piece, but not its place. The copy is then read instead,
 * and the start of the segment stands for the frame. */
static int
load_piece(struct store *store, struct recovery *recovery,
           const struct log_frame *frame, uint64_t place, int64_t wall_ms)
{
    uint64_t payload_place = place;

    if (place == 0 && recovery->footer != NULL) {
        place = log_place(recovery->footer->id, 1);
        payload_place = place_of(recovery->footer, frame);
    }
    return collection_recovery_piece(store, &recovery->assemblies, frame, place,
                                     payload_place, wall_ms);
}

static int
load_one(struct store *store, struct recovery *recovery,
         const struct log_frame *frame, uint64_t place, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint32_t slot = frame->slot;

    switch (frame->kind) {
    case JOURNAL_OBJECT:
        return load_object(store, recovery, slot, frame->payload, place,
                           wall_ms);
    case JOURNAL_EXPIRY: return load_expiry(store, slot, &reader);
    case JOURNAL_GONE:
        return load_gone(store, slot, frame->flags, &reader, wall_ms);
    case JOURNAL_FLOOR: return load_floor(store, slot, &reader, wall_ms);
    case JOURNAL_WIPE: return load_wipe(store, slot, &reader, wall_ms);
    case JOURNAL_EVICTED: return load_evicted(store, slot, &reader);
    case JOURNAL_ONLY: return load_only(store, slot, &reader, wall_ms);
    case JOURNAL_NAMES: return load_names(store, slot, &reader, wall_ms);
    case JOURNAL_FORGOTTEN: return load_forgotten(store, slot, &reader);
    case JOURNAL_TENURE: return skip_tenure(&reader);
    case JOURNAL_CHANGE:
        if (place == 0 && recovery->footer != NULL)
            place = place_of(recovery->footer, frame);
        return collection_recovery_change(store, &recovery->assemblies, frame,
                                          place, wall_ms);
    case JOURNAL_PIECE:
        return load_piece(store, recovery, frame, place, wall_ms);
    default: return ERR_SYNTAX;
    }
}

/* ---- the ways in ---- */

void
recovery_deinit(struct recovery *recovery)
{
    collection_recovery_end(&recovery->assemblies);
}

static bool
is_own(const struct store *store, const struct recovery *recovery,
       uint32_t slot)
{
    return slot % recovery->parts == recovery->part && slot < store->slot_count;
}

bool
recovery_wants(const struct store *store, const struct recovery *recovery,
               const struct log_frame *frame)
{
    if (LIKELY(frame->slot < store->slot_count))
        return frame->slot % recovery->parts == recovery->part;
    return frame->kind == JOURNAL_GROUP || recovery->part == 0;
}

bool
recovery_key(const struct store *store, const struct log_frame *frame,
             struct store_key *key)
{
    struct journal_image image;

    if (frame->kind != JOURNAL_OBJECT || !journal_image(frame->payload, &image))
        return false;
    *key = store_key(store, image.db, image.key);
    return true;
}

/* One small change can bring a large collection back into memory. */
static void
limit_growth(struct store *store, struct recovery *recovery)
{
    int64_t bytes = store_data_bytes(store);

    if (bytes - recovery->least_bytes > GROWTH_MAX) {
        recovery->make_room(store);
        recovery->least_bytes = store_data_bytes(store);
    } else if (bytes < recovery->least_bytes) {
        recovery->least_bytes = bytes;
    }
}

static void
load_counted(struct store *store, struct recovery *recovery,
             const struct log_frame *frame, uint64_t place, int64_t wall_ms)
{
    int err;

    store_lock(store, frame->slot);
    err = load_one(store, recovery, frame, place, wall_ms);
    store_unlock(store, frame->slot);
    recovery->frames++;
    recovery->bytes += frame->payload.size;
    recovery->unknown += err == ERR_SYNTAX;
    if (err == ERR_MEMORY) recovery->is_full = true;
    if (recovery->make_room != NULL) limit_growth(store, recovery);
}

void
recovery_apply(struct store *store, struct recovery *recovery,
               const struct log_reader *reader, const struct log_frame *frame,
               int64_t wall_ms)
{
    struct journal_reader group = {frame->payload};
    struct log_frame inner;

    if (frame->kind != JOURNAL_GROUP) {
        if (is_own(store, recovery, frame->slot)) {
            load_counted(store, recovery, frame, place_of(reader, frame),
                         wall_ms);
        } else {
            recovery->unknown++;
        }
        return;
    }
    while (journal_next(&group, &inner)) {
        if (is_own(store, recovery, inner.slot))
            load_counted(store, recovery, &inner, place_of(reader, &inner),
                         wall_ms);
    }
    if (group.rest.size > 0 && recovery->part == 0) recovery->unknown++;
}

void
recovery_apply_footer(struct store *store, struct recovery *recovery,
                      const struct log_frame *frame, int64_t wall_ms)
{
    if (store->tier != NULL && is_own(store, recovery, frame->slot)) {
        load_counted(store, recovery, frame, 0, wall_ms);
    } else {
        recovery->unknown++;
    }
}
