/*
 * Turn entries into records and version summaries for replication.
 */
#include "storage/store/state.h"

#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/fetch.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/join.h"
#include "storage/store/replicate.h"
#include "storage/store/store.h"
#include "storage/store/table.h"
#include "storage/types/image.h"

static void
write_image(const struct record *record, struct buf *out)
{
    uint64_t position = 0;

    image_write_header(record->source, out);
    if (record->is_header) return;
    /* without memory the image is cut short, and the receiver refuses it */
    if (image_write(record->source, &position, SIZE_MAX, out) != IMAGE_DONE)
        wire_put_u8(out, 0);
}

static void
export_indirect(const struct store *store, const struct object *object,
                struct record *record)
{
    record->form = FORM_INDIRECT;
    record->source = object_indirect(object).collection;
    record->write_image = write_image;
    record->is_header =
        !store->is_held && collection_entry_is_large(record->source);
}

/* The record of a large collection is its header, which needs no disk. */
static bool
has_cold_header(const struct object *object)
{
    return object_is_cold_collection(object) && cold_head(object).is_large &&
           !cold_head(object).is_damaged;
}

/* An expired value is exported as a tombstone. */
static void
export_object(const struct store *store, const struct object *object,
              int64_t wall_ms, struct record *record)
{
    record_begin(record, RECORD_VALUE, object_db(object), object_key(object),
                 object->stamp);
    if (object_is_bare_string(object)) {
        record->is_raw = object->flags & OBJECT_RAW;
        record->is_text = object->flags & OBJECT_TEXT;
        record->value = object_value(object);
        return;
    }
    record->has_expiry = object->flags & OBJECT_EXPIRY;
    record->expire_ms = object_expiry_ms(object);
    record->expire_stamp = object_expiry_stamp(object);
    record->vector = object_vector(object);
    record->siblings = object_siblings(object);
    if (object_is_indirect(object) &&
        !store_is_expired(store, object, wall_ms)) {
        export_indirect(store, object, record);
        return;
    }
    if (store_hides(store, object, wall_ms)) {
        record->kind = RECORD_TOMBSTONE;
        record->stamp = cells_tombstone_stamp(object);
        return;
    }
    if (object_is_cold_collection(object)) {
        record->form = FORM_INDIRECT;
        record->value = cold_header(object);
        record->is_header = has_cold_header(object);
        record->lacks_value = !record->is_header;
        return;
    }
    record->lacks_value =
        !object_is_readable(object) && !object_is_stub(object);
    if (UNLIKELY(record->lacks_value)) {
        record->form = object->flags & FORM_INLINE;
        record->is_raw = object->flags & OBJECT_RAW;
        record->is_text = object->flags & OBJECT_TEXT;
        return;
    }
    record->form = object_form(object);
    record->is_raw = object->flags & OBJECT_RAW;
    record->is_text = object->flags & OBJECT_TEXT;
    record->value = object_value(object);
}

bool
store_look(struct store *store, const struct store_key *key, int64_t wall_ms,
           struct store_sight *sight)
{
    struct found found = lookup_key(store, key);
    const struct object *object;

    if (found.place.bucket == NULL) {
        sight->version = 0;
        sight->newest = STAMP_NEVER;
        return false;
    }
    object = place_object(found.place);
    if (object_is_bare_string(object)) {
        sight->version = object->stamp.bits;
        sight->newest = object->stamp;
    } else {
        sight->version = object_version(object);
        sight->newest = object_newest(object);
    }
    export_object(store, object, wall_ms, &sight->record);
    return true;
}

/* Load the value first if necessary. Return false if that fails. */
static bool
export_with_value(struct store *store, struct found *found, int64_t wall_ms,
                  struct record *record)
{
    struct object *object = place_object(found->place);

    if (!object_is_readable(object) && !object_is_stub(object) &&
        !has_cold_header(object) && !store_is_expired(store, object, wall_ms)) {
        object = fetch_to_read(store, found);
    }
    if (object == NULL) return false;
    export_object(store, object, wall_ms, record);
    return true;
}

bool
store_record(struct store *store, const struct store_key *key, int64_t wall_ms,
             struct record *record)
{
    struct found found = lookup_key(store, key);

    if (found.place.bucket == NULL) return false;
    return export_with_value(store, &found, wall_ms, record);
}

uint64_t
store_versions(struct store *store, const struct store_key *key,
               struct stamp *string_stamp)
{
    struct found found = lookup_key(store, key);
    const struct object *object;

    *string_stamp = STAMP_NEVER;
    if (found.place.bucket == NULL) return 0;
    object = place_object(found.place);
    if (!(object->flags & (OBJECT_TOMBSTONE | OBJECT_SIBLINGS)) &&
        !object_is_collection(object) && !object_is_counter(object))
        *string_stamp = object->stamp;
    return object_version(object);
}

uint64_t
store_version(struct store *store, const struct store_key *key)
{
    struct stamp ignored;

    return store_versions(store, key, &ignored);
}

uint32_t
store_check(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    return found.place.bucket != NULL
               ? object_checksum(place_object(found.place))
               : 0;
}

struct stamp
store_newest(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    return found.place.bucket != NULL ? object_newest(place_object(found.place))
                                      : STAMP_NEVER;
}

bool
store_head_of(struct store *store, uint32_t slot, uint64_t hash,
              int64_t wall_ms, struct record *record)
{
    struct found found = lookup_by_hash(store, slot, hash);

    if (found.place.bucket == NULL) return false;
    export_object(store, place_object(found.place), wall_ms, record);
    return true;
}
