#include "storage/store/overwrite.h"

#include "base/err.h"
#include "storage/object/siblings.h"
#include "storage/store/collections/collection_changes.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/preload.h"
#include "storage/store/compression/compression.h"
#include "storage/store/entry.h"
#include "storage/store/fetch.h"
#include "storage/store/floors.h"
#include "storage/store/flush.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/merge.h"
#include "storage/store/observer.h"
#include "storage/store/order.h"
#include "storage/store/shed.h"
#include "storage/store/stubs.h"
#include "storage/store/watch.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"

uint64_t
store_tombstone_digest(const struct store *store, uint32_t slot)
{
    return store->ring->slots[slot].tombstone_sum;
}

/* ---- floors and horizons ---- */

struct slot_stamps
store_slot_stamps(const struct store *store, uint32_t slot)
{
    struct slot_stamps stamps;

    for (uint32_t db = 0; db < STORE_LOW_DBS; db++)
        stamps.all[db] = store_floor(store, slot, db);
    stamps.all[SLOT_STAMP_REPAIRED] = store_repaired(store, slot);
    stamps.all[SLOT_STAMP_FORGOTTEN] = store_forgotten(store, slot);
    stamps.all[SLOT_STAMP_EVICTED] = store_evicted(store, slot);
    stamps.all[SLOT_STAMP_PURGED] = store->ring->slots[slot].purged;
    stamps.high_floors = floors_high(store, slot);
    stamps.all[SLOT_STAMP_SHED] = store->ring->slots[slot].shed;
    return stamps;
}

void
overwrite_slot_stamps(struct store *store, uint32_t slot,
                      const struct slot_stamps *stamps)
{
    struct slot_stamps old = store_slot_stamps(store, slot);
    struct ring_slot *ring = &store->ring->slots[slot];
    const struct stamp *all = stamps->all;
    struct bytes high = stamps->high_floors;
    struct db_floor floor;
    bool falls = false;

    while (floors_high_next(&old.high_floors, &floor))
        falls |= floors_high_find(high, floor.db).bits < floor.stamp.bits;
    for (uint32_t i = 0; i < SLOT_STAMPS; i++) {
        falls |= all[i].bits < old.all[i].bits;
        store_learn(store, slot, all[i]);
    }
    if (falls) {
        observer_wipe(store, slot, OBSERVER_WIPE_FLOORS);
        flush_reset_floors(store, slot);
    }
    for (uint32_t db = 0; db < STORE_LOW_DBS; db++) {
        if (all[db].bits != 0) store_raise_floor(store, slot, db, all[db], 0);
    }
    while (floors_high_next(&high, &floor))
        store_raise_floor(store, slot, floor.db, floor.stamp, 0);
    atomic_store(&ring->repaired, all[SLOT_STAMP_REPAIRED].bits);
    atomic_store(&ring->forgotten, all[SLOT_STAMP_FORGOTTEN].bits);
    if (falls || ring->shed.bits != all[SLOT_STAMP_SHED].bits)
        shed_set_through(store, slot, all[SLOT_STAMP_SHED]);
    store_log_forgotten(store, slot);
    ring->purged = all[SLOT_STAMP_PURGED];
    store_raise_evicted(store, slot, all[SLOT_STAMP_EVICTED]);
}

/* If it shares a floor with the other high databases, each gets its own. */
void
overwrite_drop_floor(struct store *store, uint32_t slot, uint32_t db)
{
    struct slot_stamps stamps = store_slot_stamps(store, slot);
    struct buf high = {0};

    if (db < STORE_LOW_DBS) {
        stamps.all[db] = STAMP_NEVER;
        wire_put_raw(&high, stamps.high_floors);
    } else {
        floors_high_write_without(stamps.high_floors, db, &high);
    }
    stamps.high_floors = buf_bytes(&high);
    overwrite_slot_stamps(store, slot, &stamps);
    buf_deinit(&high);
}

/* Keep the slot's invariants for a new version. A floor that would hide it is
 * one that the other copy does not have. */
static void
admit(struct store *store, const struct store_key *key, struct stamp newest)
{
    struct stamp *clock = &store->slots[key->slot].clock;

    if (UNLIKELY(store->is_moving)) watch_note_copy(store, key, newest);
    /* No floor is above the clock, and reading one would miss the cache. */
    ASSERT_SLOW(store_floor(store, key->slot, key->db).bits <= clock->bits);
    if (newest.bits > clock->bits)
        *clock = newest;
    else if (newest.bits <= store_floor(store, key->slot, key->db).bits)
        overwrite_drop_floor(store, key->slot, key->db);
}

/* ---- whole values ---- */

bool
overwrite_export(struct store *store, uint32_t slot, uint64_t hash,
                 struct record *record)
{
    struct found found = lookup_by_hash(store, slot, hash);
    const struct object *object;

    if (found.place.bucket == NULL) return false;
    compression_drop_copies(store, slot);
    object = place_object(found.place);
    if (!object_is_stub(object)) object = fetch_to_read(store, &found);
    /* At time 0, nothing has expired. */
    if (object == NULL || !store_head_of(store, slot, hash, 0, record))
        return false;
    if (record->lacks_value) record->value = object_value(object);
    record->lacks_value = false;
    record->is_header = false;
    return true;
}

void
overwrite_remove(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = lookup_by_hash(store, slot, hash);

    if (found.place.bucket == NULL) return;
    observer_remove(store, slot, place_object(found.place), false);
    entry_drop(store, &found, place_object(found.place), hash, 0);
}

void
overwrite_log_removal(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = lookup_by_hash(store, slot, hash);

    if (found.place.bucket != NULL)
        observer_remove(store, slot, place_object(found.place), false);
}

void
overwrite_log_remains(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = lookup_by_hash(store, slot, hash);

    if (found.place.bucket != NULL)
        observer_write(store, slot, place_object(found.place));
}

bool
overwrite_collection(struct store *store, const struct store_key *key,
                     struct collection *collection)
{
    struct found found;

    admit(store, key, collection->stamp);
    found = lookup_key(store, key);
    return collection_entry_put(store, &found, key, collection, PLACE_COMPACTLY,
                                0);
}

static bool
put_image(struct store *store, const struct store_key *key, struct bytes image)
{
    struct wire_reader reader = wire_reader(image);
    struct collection collection;
    struct summary summary;
    bool is_stored =
        image_read_header(&reader, &store->pool, &collection, &summary) &&
        change_set_run(&collection, wire_rest(&reader)) &&
        image_is_complete(&collection, &summary) &&
        overwrite_collection(store, key, &collection);

    layout_deinit(&collection);
    return is_stored;
}

static bool
put_object(struct store *store, const struct store_key *key,
           const struct record *record)
{
    const struct tail tail = {.vector = record->vector,
                              .siblings = record->siblings};
    const struct draft draft = {
        .form = record->form,
        .is_raw = record->is_raw,
        .is_text = record->is_text,
        .is_tombstone = record->kind == RECORD_TOMBSTONE,
        .parts = &record->value,
        .part_count = 1,
        .value_bytes = record->value.size,
        .expire_ms = record->expire_ms,
        .expire_stamp = record->expire_stamp,
        .has_expiry = record->has_expiry,
        .stamp = record->stamp,
        .tail = tail.vector.size + tail.siblings.size > 0 ? &tail : NULL,
    };
    uint64_t newest = max_u64(record->stamp.bits, record->expire_stamp.bits);
    struct object *object;
    struct found found;

    admit(store, key,
          (struct stamp){max_u64(newest, siblings_newest(tail.siblings).bits)});
    found = lookup_key(store, key);
    if (found.place.bucket != NULL)
        merge_count_replaced(store, key, place_object(found.place), record);
    object = entry_put(store, &found, key, &draft);
    if (object == NULL) return false;
    if (record_is_stub(record)) object->check = stub_check(record);
    entry_seal(store, &found, key, object);
    return true;
}

/* A copy that has the stub's value keeps it, and takes only the expiry. */
static bool
put_stub(struct store *store, const struct store_key *key, struct record record)
{
    struct found found = lookup_key(store, key);
    const struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;

    if (object != NULL && object->stamp.bits == record.stamp.bits &&
        !object_is_counter(object) && !object_is_collection(object) &&
        !(object->flags & (OBJECT_SIBLINGS | OBJECT_TOMBSTONE))) {
        object = fetch_object(store, &found); /* NULL for a stub */
        if (object != NULL && store_check(store, key) == stub_check(&record)) {
            record.form = FORM_PLAIN;
            record.value = object_value(object);
        }
    }
    return put_object(store, key, &record);
}

static void
note_replacing(const struct store *store, const struct store_key *key)
{
    const struct store_order *order = order_of_store(store);

    if (order != NULL && UNLIKELY(order->replacing != NULL))
        order->replacing(order->self, key);
}

static bool
put_whole(struct store *store, const struct store_key *key,
          const struct record *record)
{
    if (record->is_header || record->floor.bits != 0) return false;
    note_replacing(store, key);
    if (record_is_stub(record)) return put_stub(store, key, *record);
    if (record->form == FORM_INDIRECT)
        return put_image(store, key, record->value);
    if (record->form == FORM_INLINE &&
        !image_inline_ok(record_inline_type(record), record->value))
        return false;
    return put_object(store, key, record);
}

/* ---- changes to one version ---- */

static bool
share_elements(struct store *store, const struct copy_source *source,
               struct collection *to)
{
    struct found found = lookup_by_hash(store, source->slot, source->hash);
    int64_t expire_ms = to->expire_ms;
    struct collection_view view;
    const struct object *object;

    if (source->version == 0) return preload_copy(store, source->hash, to);
    if (found.place.bucket == NULL ||
        object_version(place_object(found.place)) != source->version)
        return false;
    object = fetch_to_read(store, &found);
    if (object == NULL || object_stored_type(object) != to->type) return false;
    collection_copy(to, collection_view_open(&view, store, object));
    collection_view_close(&view);
    to->expire_ms = expire_ms;
    return true;
}

bool
overwrite_copy(struct store *store, const struct store_key *key,
               const struct copy_source *source, struct bytes header)
{
    struct wire_reader reader = wire_reader(header);
    struct collection collection;
    struct summary summary;
    bool is_stored;

    note_replacing(store, key);
    is_stored =
        image_read_header(&reader, &store->pool, &collection, &summary) &&
        wire_is_done(&reader) && share_elements(store, source, &collection) &&
        image_is_complete(&collection, &summary) &&
        overwrite_collection(store, key, &collection);
    layout_deinit(&collection);
    return is_stored;
}

static bool
put_expiry(struct store *store, const struct store_key *key,
           const struct record *record)
{
    struct found found = lookup_key(store, key);
    const struct object *object;

    if (found.place.bucket == NULL) return false;
    object = place_object(found.place);
    if (object_version(object) != record->before ||
        object_is_collection(object) || (object->flags & OBJECT_TOMBSTONE) ||
        record->expire_stamp.bits <= object_newest(object).bits)
        return false;
    store_learn(store, key->slot, record->expire_stamp);
    return entry_put_expiry(store, &found, key, record->expire_ms,
                            record->expire_stamp) == ERR_OK;
}

/* A merge would also apply an unfenced change to a later base. */
static bool
has_base(struct store *store, const struct store_key *key,
         const struct change_set *set)
{
    struct found found = lookup_key(store, key);
    const struct object *object;

    if (found.place.bucket == NULL) return false;
    object = place_object(found.place);
    if (set->mode == CHANGE_UNFENCED && object_is_cold_collection(object))
        object = fetch_object(store, &found);
    if (object == NULL) return false;
    if (set->mode == CHANGE_UNFENCED && object_is_indirect(object)) {
        return overlay_summary(object_indirect(object).collection).base.bits ==
               set->base.bits;
    }
    return object->stamp.bits == set->base.bits &&
           set->stamp.bits > object_newest(object).bits;
}

static bool
put_changes(struct store *store, const struct store_key *key,
            struct bytes changes, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(changes);
    struct change_set set;

    while (!wire_is_done(&reader)) {
        if (!change_set_read(&reader, &set) || !has_base(store, key, &set) ||
            collection_changes_apply_from(store, key, &set, &reader, wall_ms) !=
                STORE_STORED)
            return false;
    }
    return true;
}

bool
overwrite_key(struct store *store, const struct store_key *key,
              const struct record *record, int64_t wall_ms)
{
    if (record->kind == RECORD_CHANGES)
        return put_changes(store, key, record->value, wall_ms);
    if (record->kind == RECORD_EXPIRY) return put_expiry(store, key, record);
    return (record->kind == RECORD_VALUE || record->kind == RECORD_TOMBSTONE) &&
           put_whole(store, key, record);
}
