/*
 * Join cells at a primary. A cell is late if the primary may have lost the
 * trace of a write that supersedes it: a shed tombstone, or an element stamp
 * that was never written. provisional.h has the interface.
 */
#include "store/collection_view.h"
#include "store/lookup.h"
#include "store/observer.h"
#include "store/policy.h"
#include "store/provisional.h"
#include "store/tombstone.h"
#include "types/overlay.h"
#include "version/counter.h"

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
is_late_deletion(struct store *store, const struct record *record,
                 const struct object *own)
{
    uint64_t stamp = record->stamp.bits;
    struct collection_view view;
    struct summary summary;

    if (own == NULL || (own->flags & OBJECT_TOMBSTONE) ||
        !type_is_map(object_stored_type(own)) || record_is_collection(record) ||
        stamp > unmarked_at(own))
        return false;
    if (!object_is_readable(own)) return true;
    summary = overlay_summary(collection_view_open(&view, store, own));
    collection_view_close(&view);
    return stamp > max_u64(summary.horizon.bits, summary.floor.bits);
}

static bool
may_evict(const struct store *store, const struct object *object)
{
    return policy_may_evict(store, object_db(object), object_key(object),
                            object_expiry_ms(object) != 0);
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
                                        cell->record.expire_ms != 0)) {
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
 * too. They have committed or outlasted forget-after. */
static bool
is_below_horizon(const struct store *store, const struct cell *cell,
                 struct stamp since)
{
    uint64_t horizon = store_forgotten(store, cell->key.slot).bits;

    return since.bits == 0 && cell_newest(cell).bits <= horizon;
}

bool
cell_join_at_primary(struct store *store, const struct cell *cell,
                     struct stamp since, int64_t wall_ms)
{
    struct stamp shed = store->ring->slots[cell->key.slot].shed;
    struct cell lasting = *cell;
    const struct object *own;

    if (since.bits == SINCE_EVER.bits || cell->record.kind == RECORD_FLOOR)
        return cell_join(store, cell, since, wall_ms);
    own = object_of(store, &cell->key);
    if (!separate_counters(&lasting.record, own, shed, wall_ms) ||
        (is_below_horizon(store, cell, since) &&
         is_late(cell, own, UINT64_MAX)))
        return true;
    if (is_late_deletion(store, &cell->record, own)) {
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
