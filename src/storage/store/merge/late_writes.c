/*
 * Join cells at a primary. A cell is late if the primary may have lost the
 * trace of a write that supersedes it: a shed tombstone, or an element stamp
 * that was never written. provisional.h has the interface.
 */
#include "storage/object/codec.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/compression/compression.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/join.h"
#include "storage/store/merge/provisional.h"
#include "storage/store/merge/resets.h"
#include "storage/store/merge/sibling_set.h"
#include "storage/store/observer.h"
#include "storage/store/tombstone.h"
#include "storage/store/watch.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"
#include "storage/version/counter.h"

static const struct object *
object_of(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    return found.place.bucket != NULL ? place_object(found.place) : NULL;
}

/* Return the stamp of the increment that created a counter, or 0. */
static uint64_t
created_at(const struct object *object)
{
    return object_is_counter(object) &&
                   stamp_node(counter_base_stamp(object_value(object))) == 0
               ? counter_first_birth(object_value(object)).bits
               : 0;
}

/*
 * Without a tombstone between them, an earlier counter would merge with the
 * present one. Return false if the record had expired before that began. A
 * primary has every ordered write, so an ordered expiry that its counter lacks
 * is also an earlier key's, and is removed from the record.
 */
static bool
separate_counters(struct record *record, const struct object *own,
                  struct stamp shed, int64_t wall_ms)
{
    bool has_expired = record->expire_ms != 0 && record->expire_ms < wall_ms;

    if (own == NULL || !object_is_counter(own) || !record->has_expiry)
        return true;
    if (has_expired && shed.bits != 0 &&
        max_u64(stamp_next(record->expire_stamp, record->expire_ms, 0).bits,
                record->stamp.bits) < created_at(own))
        return false;
    if (!record_is_counter(record) || (own->flags & OBJECT_EXPIRY) ||
        stamp_is_provisional(record->expire_stamp) ||
        record->expire_stamp.bits < counter_base_stamp(object_value(own)).bits)
        return true;
    record->has_expiry = false;
    record->expire_ms = 0;
    record->expire_stamp = STAMP_NEVER;
    return !has_expired;
}

/* It may have arrived after a later tombstone was shed, so it proves nothing.
 */
static bool
is_provisional_tombstone(const struct object *object)
{
    return (object->flags & OBJECT_TOMBSTONE) &&
           stamp_is_provisional(object_newest(object));
}

/* Return the stamp of a map's last write without element stamps, or 0. */
static uint64_t
unmarked_at(const struct object *map)
{
    const struct overlay *overlay =
        object_is_indirect(map) ? object_indirect(map).collection->overlay
                                : NULL;

    if (object_is_cold_collection(map)) return cold_unmarked(map).bits;
    return overlay != NULL ? overlay->unmarked.bits : map->stamp.bits;
}

/* Return true if the cell is late, given the stamp up to which tombstones
 * may be missing. A map whose writes all have stamps may still
 * be the successor of a deleted one. */
static bool
is_late(const struct cell *cell, const struct object *own, uint64_t shed)
{
    uint64_t oldest = cell->oldest.bits;

    if (cell->record.kind == RECORD_TOMBSTONE) return false;
    if (own == NULL || is_provisional_tombstone(own)) return oldest <= shed;
    if (!type_is_map(object_stored_type(own)))
        return oldest <= shed && oldest < created_at(own);
    if (unmarked_at(own) == 0)
        return oldest <= shed && oldest < own->stamp.bits;
    return oldest < unmarked_at(own);
}

/* Return true if the record deletes or replaces a map that can no longer tell
 * which of its elements are older. Merging ignores such a record. */
static bool
is_late_deletion(struct store *store, const struct store_key *key,
                 const struct record *record, const struct object *own)
{
    uint64_t stamp = record->stamp.bits;
    struct collection_view view;
    struct summary summary;

    if (own == NULL || (own->flags & OBJECT_TOMBSTONE) ||
        !type_is_map(object_stored_type(own)) || record_is_collection(record) ||
        stamp > unmarked_at(own))
        return false;
    if (codec_is_used(own)) {
        struct found found = lookup_key(store, key);

        compression_drop_copies(store, key->slot); /* so the entry stays put */
        own = compression_copy(store, &found);
        if (own == NULL) return true;
    }
    if (object_is_cold_collection(own)) {
        summary = cold_summary(store, own);
    } else if (object_is_readable(own)) {
        summary = overlay_summary(collection_view_open(&view, store, own));
        collection_view_close(&view);
    } else {
        return true;
    }
    return stamp > max_u64(summary.horizon.bits, summary.floor.bits);
}

static bool
may_evict(const struct store *store, const struct object *object)
{
    return policy_may_evict(store, object_db(object), object_key(object),
                            object_expiry_ms(object) != 0 &&
                                store_key_expiry_ms(object) != 0);
}

/* A hash whose fields all expire has an expiry, but no TTL. */
static bool
has_ttl(struct store *store, const struct record *record)
{
    struct wire_reader reader = wire_reader(record->value);
    struct collection header;
    struct summary summary;
    bool has_one;

    if (record->expire_ms == 0 || record->form != FORM_INDIRECT)
        return record->expire_ms != 0;
    has_one = !image_read_header(&reader, &store->pool, &header, &summary) ||
              header.expire_ms != 0;
    layout_deinit(&header);
    return has_one;
}

/* The tombstone directly follows the key, so that any later write wins. It is
 * provisional if the key's last write was. */
static void
evict_key(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);
    const struct object *object = place_object(found.place);
    struct stamp newest = object_newest(object);
    struct stamp stamp = stamp_marked(stamp_next(newest, 0, store->node),
                                      stamp_is_provisional(newest));

    listener_lost(store, LOSS_EVICTED, key->slot, object);
    store_learn(store, key->slot, stamp);
    store_note_stamp(store, stamp);
    tombstone_put(store, &found, key, stamp, NULL, false);
    store->evicted++;
    store->ring->shedding.late_evicted++;
}

static bool
join_late(struct store *store, const struct cell *cell, struct stamp since,
          int64_t wall_ms)
{
    struct shedding *shedding = &store->ring->shedding;
    const struct store_key *key = &cell->key;
    const struct object *own = object_of(store, key);
    uint64_t version = own != NULL ? object_version(own) : 0;
    bool was_evictable = own != NULL && ((own->flags & OBJECT_TOMBSTONE) ||
                                         may_evict(store, own));

    if (own == NULL && policy_may_evict(store, key->db, key->name,
                                        has_ttl(store, &cell->record))) {
        shedding->late_evicted++;
        return true;
    }
    if (!cell_join(store, cell, since, wall_ms)) return false;
    own = object_of(store, key);
    if (own == NULL || object_version(own) == version ||
        store_hides(store, own, wall_ms))
        return true;
    if (was_evictable && may_evict(store, own)) {
        evict_key(store, key);
    } else {
        shedding->late_kept++;
    }
    return true;
}

/* Receipts end at the horizon, but a restarted holder delivers older writes
 * too. They have committed. */
static bool
is_below_horizon(const struct store *store, const struct cell *cell,
                 struct stamp since)
{
    uint64_t horizon = store_forgotten(store, cell->key.slot).bits;

    return since.bits == 0 && cell_newest(cell).bits <= horizon;
}

static bool
join_writes(struct store *store, const struct cell *cell, struct stamp since,
            int64_t wall_ms)
{
    struct stamp shed = store->ring->slots[cell->key.slot].shed;
    const struct object *own = object_of(store, &cell->key);
    struct cell lasting = *cell;

    if (!separate_counters(&lasting.record, own, shed, wall_ms) ||
        (is_below_horizon(store, cell, since) &&
         is_late(cell, own, UINT64_MAX)))
        return true;
    if (is_late_deletion(store, &cell->key, &cell->record, own)) {
        if (may_evict(store, own)) {
            evict_key(store, &cell->key);
            return true;
        }
        store->ring->conflicts++;
    }
    return is_late(cell, own, shed.bits)
               ? join_late(store, &lasting, since, wall_ms)
               : cell_join(store, &lasting, since, wall_ms);
}

/* ---- Committed values that travel with a provisional write ---- */

/* Return true if the primary must have had this write, and may have shed the
 * tombstone that ended it. */
static bool
may_be_superseded(const struct store *store, uint32_t slot, struct stamp stamp)
{
    return stamp.bits <= store->ring->slots[slot].shed.bits &&
           (!stamp_is_provisional(stamp) ||
            stamp.bits <= store_forgotten(store, slot).bits);
}

static bool
has_write(const struct object *own, struct stamp stamp)
{
    struct sibling_set set = {.count = 0};

    if (own == NULL) return false;
    sibling_set_add_encoded(&set, object_siblings(own));
    for (uint32_t i = 0; i < set.count; i++) {
        if (set.all[i].stamp.bits == stamp.bits) return true;
    }
    return own->stamp.bits == stamp.bits;
}

/* Remove the superseded values of a string. Return false if none is left. */
static bool
strip_string(const struct store *store, struct cell *cell,
             const struct object *own, struct buf *siblings)
{
    struct record *record = &cell->record;
    struct sibling_set set = {.all = {cells_of_record(record, NULL)},
                              .count = 1};
    const struct cells *first = &set.all[0];
    uint32_t kept = 0;

    sibling_set_add_encoded(&set, record->siblings);
    for (uint32_t i = 0; i < set.count; i++) {
        if (!may_be_superseded(store, cell->key.slot, set.all[i].stamp) ||
            has_write(own, set.all[i].stamp))
            set.all[kept++] = set.all[i];
    }
    if (kept == 0 || kept == set.count) return kept > 0;
    set.count = kept;
    sibling_set_encode(&set, siblings);
    *record = (struct record){
        .kind = first->kind == CELLS_NOTHING ? RECORD_TOMBSTONE : RECORD_VALUE,
        .form = FORM_PLAIN,
        .db = record->db,
        .key = record->key,
        .stamp = first->stamp,
        .is_raw = first->is_raw,
        .is_text = first->is_text,
        .has_expiry = first->has_expiry,
        .expire_ms = first->expire_ms,
        .expire_stamp = first->expire_stamp,
        .vector = first->vector,
        .siblings = buf_bytes(siblings),
        .value = first->value,
    };
    cell->oldest = record->stamp;
    return true;
}

static bool
write_marked(const struct collection *whole, struct record *record,
             struct buf *image)
{
    struct collection marked;
    uint64_t position = 0;
    enum image_progress progress = IMAGE_MORE;

    layout_init(&marked, whole->pool, whole->type);
    (void)overlay_absorb(&marked, whole);
    marked.expire_ms = whole->expire_ms;
    image_write_header(&marked, image);
    while (progress == IMAGE_MORE && !marked.has_failed)
        progress = image_write(&marked, &position, record->value.size, image);
    record->stamp = marked.stamp;
    record->value = buf_bytes(image);
    layout_deinit(&marked);
    return progress == IMAGE_DONE;
}

/* Reduce a map to its provisional writes, unless a string or a plain tombstone
 * decides about its base. Return false if it is malformed, or memory runs out.
 */
static bool
strip_map(struct store *store, struct cell *cell, const struct object *own,
          struct buf *image)
{
    struct wire_reader reader = wire_reader(cell->record.value);
    struct collection whole;
    struct summary summary;
    bool is_ok = image_read_header(&reader, &store->pool, &whole, &summary);

    if (is_ok && type_is_map(summary.type) && summary.digest != 0 &&
        summary.base.bits > summary.floor.bits &&
        may_be_superseded(store, cell->key.slot, summary.base) &&
        (own == NULL || object_is_collection(own) ||
         own->stamp.bits < summary.base.bits))
        is_ok = change_set_run(&whole, wire_rest(&reader)) &&
                image_is_complete(&whole, &summary) &&
                write_marked(&whole, &cell->record, image);
    layout_deinit(&whole);
    return is_ok;
}

/* A new expiry brings the key's value along, and a sibling brings the others.
 * A primary has every committed write, so one that it lacks has been replaced,
 * deleted or has expired. */
static bool
join_stripped(struct store *store, struct cell cell, struct stamp since,
              int64_t wall_ms)
{
    const struct object *own = object_of(store, &cell.key);
    const struct record *record = &cell.record;
    struct buf rest = {0};
    bool is_ok = true;

    if (record->form == FORM_INDIRECT) {
        is_ok = strip_map(store, &cell, own, &rest);
    } else if (!record_is_collection(record) && !record_is_counter(record) &&
               (own == NULL || is_late(&cell, own, UINT64_MAX) ||
                (store_keeps_siblings(store, &cell.key) &&
                 !object_is_counter(own))) &&
               !strip_string(store, &cell, own, &rest)) {
        store->ring->conflicts++;
        return true;
    }
    is_ok = is_ok && join_writes(store, &cell, since, wall_ms);
    buf_deinit(&rest);
    return is_ok;
}

bool
cell_join_at_primary(struct store *store, const struct cell *cell,
                     struct stamp since, int64_t wall_ms)
{
    uint32_t slot = cell->key.slot;

    if (since.bits == SINCE_EVER.bits || cell->record.kind == RECORD_FLOOR)
        return cell_join(store, cell, since, wall_ms);
    watch_note_late_write(store, &cell->key);
    if (!resets_spare_key(store, cell, wall_ms)) return false;
    if (cell->record.kind == RECORD_VALUE &&
        store->ring->slots[slot].shed.bits > store_forgotten(store, slot).bits)
        return join_stripped(store, *cell, since, wall_ms);
    return join_writes(store, cell, since, wall_ms);
}
