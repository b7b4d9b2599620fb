/*
 * Both sides are first reduced to a summary. That is enough to tell the winner,
 * so a record that is only a header can be found to bring nothing new.
 */
#include "storage/store/collections/collection_merge.h"

#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/collection_changes.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/fetch.h"
#include "storage/store/horizon.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/merge.h"
#include "storage/store/observer.h"
#include "storage/store/slot.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"

struct side {
    struct summary summary;
    struct collection *collection; /* NULL: not a collection, or not at hand */
};

struct merge {
    struct store *store;
    const struct store_key *key;
    struct found found;
    struct collection_view view; /* of the local collection */
    struct side local, incoming;
    const struct record *record;
    bool is_damaged; /* the local collection cannot be read */
    bool is_cold;    /* it is on disk, and has only a summary */
    int64_t wall_ms;
    struct stamp by;
};

static struct summary
plain_summary(struct stamp stamp)
{
    return (struct summary){.stamp = stamp, .base = stamp};
}

static void
load_local(struct merge *merge)
{
    struct object *object = place_object(merge->found.place);

    if (!object_is_readable(object))
        object = fetch_object(merge->store, &merge->found);
    merge->is_damaged = object == NULL;
    if (object == NULL) return;
    merge->local.collection =
        collection_view_open(&merge->view, merge->store, object);
    merge->local.summary = overlay_summary(merge->local.collection);
}

static bool
has_cells(const struct summary *summary)
{
    return summary->digest != 0 || summary->floor.bits != 0;
}

/* A cold map's header is enough unless the winner may absorb its cells. */
static bool
is_header_enough(struct store *store, const struct object *object,
                 struct summary *out)
{
    struct summary summary;

    if (!object_is_cold_collection(object) || cold_head(object).is_damaged ||
        cold_head(object).lacks_floor)
        return false;
    summary = cold_summary(store, object);
    if (has_cells(&summary)) return false;
    *out = summary;
    return true;
}

/* Return false if memory runs out for a value that is not damaged. */
static bool
open_local(struct merge *merge)
{
    struct object *object;

    merge->found = lookup_key(merge->store, merge->key);
    if (merge->found.place.bucket == NULL) return true;
    object = place_object(merge->found.place);
    merge->local.summary = plain_summary(object->stamp);
    if (!object_is_collection(object)) return true;
    merge->local.summary.type = object_stored_type(object);
    merge->is_cold =
        is_header_enough(merge->store, object, &merge->local.summary);
    if (!merge->is_cold) load_local(merge);
    return !merge->is_damaged || !object_is_cold_collection(object) ||
           cold_head(object).is_damaged;
}

/* ---- deciding ---- */

static uint32_t
unfenced_count(const struct side *side)
{
    const struct collection *collection = side->collection;

    return collection != NULL && collection->overlay != NULL
               ? collection->overlay->unfenced_count
               : 0;
}

/* A write that empties a hash on one owner may leave expired fields on another,
 * which then makes a plain tombstone. That wins on both sides. */
static bool
yields_to_tombstone(const struct side *side, const struct summary *other)
{
    return other->type == TYPE_STRING && side->summary.type == TYPE_HASH &&
           side->collection != NULL && side->collection->elements.count == 0 &&
           side->summary.stamp.bits == other->stamp.bits;
}

/* Of two copies of one base, either would do. Absorb the fewer marks. */
static bool
wins_tie(const struct merge *merge)
{
    const struct summary *local = &merge->local.summary;
    const struct summary *incoming = &merge->incoming.summary;

    if (incoming->type == TYPE_STRING)
        return yields_to_tombstone(&merge->local, incoming);
    if (yields_to_tombstone(&merge->incoming, local)) return false;
    if (merge->is_damaged) return true;
    if (local->floor.bits != incoming->floor.bits)
        return incoming->floor.bits > local->floor.bits;
    if (local->type != incoming->type)
        return incoming->stamp.bits > local->stamp.bits;
    return unfenced_count(&merge->incoming) > unfenced_count(&merge->local);
}

/* Return false if absorbing the loser cannot change the winner. */
static bool
may_absorb(const struct summary *winner, const struct summary *loser)
{
    if (loser->type != winner->type)
        return has_cells(loser) && loser->stamp.bits > winner->stamp.bits;
    return has_cells(loser) && loser->newest_mark.bits > winner->horizon.bits &&
           (loser->digest != winner->digest ||
            loser->floor.bits > winner->floor.bits);
}

/* ---- storing ---- */

static enum store_outcome
put(struct merge *merge, struct collection *collection)
{
    if (merge->found.place.bucket == NULL && collection->blob == NULL &&
        collection->elements.count == 0 &&
        horizon_try_purge(merge->store, merge->key->slot, collection->stamp, 0,
                          merge->wall_ms)) {
        return STORE_COVERED;
    }
    return !collection->has_failed &&
                   collection_entry_put(merge->store, &merge->found, merge->key,
                                        collection, PLACE_COMPACTLY, 0)
               ? STORE_STORED
               : STORE_FULL;
}

/* Store the loser's unfenced writes that are newer than a winner of another
 * type. Return STORE_COVERED if there are none. */
static enum store_outcome
put_survivors(struct merge *merge, const struct side *loser, struct stamp floor)
{
    enum store_outcome outcome = STORE_COVERED;
    struct collection rest;
    struct overlay *overlay;

    layout_init(&rest, &merge->store->pool, loser->summary.type);
    rest.stamp = floor;
    overlay = overlay_ensure(&rest);
    overlay->floor = overlay->newest = floor;
    if (overlay_absorb(&rest, loser->collection)) outcome = put(merge, &rest);
    layout_deinit(&rest);
    return outcome;
}

/* Return true if the winner's writer also wrote the loser, and earlier. That is
 * no concurrent deletion, but a version that has expired by a faster clock. */
static bool
is_ancestor(const struct collection *winner, const struct side *loser)
{
    struct stamp base = overlay_summary(winner).base;

    return stamp_node(base) == stamp_node(loser->summary.stamp) &&
           base.bits > loser->summary.stamp.bits;
}

/* Apply to a winning map what the loser did concurrently. */
static bool
absorb(struct collection *winner, const struct side *loser)
{
    if (!type_is_map(winner->type)) return false;
    if (loser->summary.type != winner->type) {
        return !is_ancestor(winner, loser) &&
               overlay_clear(winner, loser->summary.stamp);
    }
    return loser->collection != NULL &&
           overlay_absorb(winner, loser->collection);
}

static enum store_outcome
take_incoming(struct merge *merge)
{
    struct collection *collection = merge->incoming.collection;
    const struct summary *incoming = &merge->incoming.summary;
    struct store *store = merge->store;

    if (merge->local.summary.type != incoming->type &&
        may_absorb(incoming, &merge->local.summary)) {
        enum store_outcome outcome =
            put_survivors(merge, &merge->local, incoming->stamp);

        if (outcome != STORE_COVERED) return outcome;
    }
    if (collection == NULL)
        return merge_replace(store, &merge->found, merge->key, merge->record,
                             merge->wall_ms);
    (void)absorb(collection, &merge->local);
    return put(merge, collection);
}

static enum store_outcome
keep_local(struct merge *merge)
{
    const struct summary *local = &merge->local.summary;
    const struct summary *incoming = &merge->incoming.summary;
    enum store_outcome outcome = STORE_COVERED;
    struct collection copy;

    if (merge->is_cold && type_is_map(local->type) &&
        (has_cells(incoming) || incoming->type != local->type))
        load_local(merge);
    if (may_absorb(local, incoming)) {
        if (merge->incoming.collection == NULL) return STORE_PENDING;
        if (merge->is_damaged) return STORE_FULL;
        if (incoming->type != local->type)
            outcome = put_survivors(merge, &merge->incoming, local->stamp);
    }
    if (outcome == STORE_COVERED && merge->local.collection != NULL &&
        (has_cells(incoming) || incoming->type != local->type)) {
        layout_share(&copy, merge->local.collection);
        if (absorb(&copy, &merge->incoming)) outcome = put(merge, &copy);
        layout_deinit(&copy);
    }
    /* A record whose last write was unfenced has been merged, not beaten. */
    if (outcome == STORE_FULL || incoming->stamp.bits != incoming->base.bits ||
        stamp_node(local->base) == stamp_node(incoming->base)) {
        return outcome;
    }
    merge->by = local->stamp;
    return STORE_BEATEN;
}

/* Return true if the slot's floor leaves nothing of the incoming value. */
static bool
apply_floor(struct merge *merge)
{
    struct stamp floor =
        slot_floor(merge->store, merge->key->slot, merge->key->db);
    struct collection *collection = merge->incoming.collection;

    if (merge->incoming.summary.stamp.bits <= floor.bits) {
        if (stamp_node(floor) != stamp_node(merge->incoming.summary.stamp))
            merge->by = floor;
        return true;
    }
    if (collection != NULL && overlay_clear(collection, floor)) {
        merge->incoming.summary = overlay_summary(collection);
    }
    return false;
}

static enum store_outcome
decide(struct merge *merge)
{
    const struct summary *local = &merge->local.summary;
    const struct summary *incoming = &merge->incoming.summary;
    bool is_tie = local->base.bits == incoming->base.bits;
    bool is_incoming =
        local->stamp.bits == 0 ||
        (is_tie ? wins_tie(merge) : incoming->base.bits > local->base.bits);

    if (!is_incoming) return keep_local(merge);
    if (incoming->type != TYPE_STRING && merge->incoming.collection == NULL)
        return STORE_PENDING;
    return take_incoming(merge);
}

static enum store_outcome
run(struct merge *merge)
{
    enum store_outcome outcome;

    store_learn(merge->store, merge->key->slot, merge->incoming.summary.stamp);
    if (apply_floor(merge))
        return merge->by.bits != 0 ? STORE_BEATEN : STORE_COVERED;
    outcome = open_local(merge) ? decide(merge) : STORE_FULL;
    collection_view_close(&merge->view);
    return outcome;
}

/* ---- the ways in ---- */

/* A stand-in lacks the base of a change, but can keep an unfenced one as a map
 * that has nothing but its marks. */
static bool
read_unfenced(struct store *store, struct wire_reader reader,
              struct collection_view *view, struct side *out)
{
    struct change_set set;

    while (reader.at < reader.end) {
        if (!change_set_read(&reader, &set) || set.mode != CHANGE_UNFENCED)
            return false;
        if (out->collection == NULL)
            out->collection = collection_view_empty(view, store, set.type);
        if (set.type != out->collection->type ||
            !change_set_apply(&set, out->collection, STAMP_NEVER)) {
            return false;
        }
    }
    if (out->collection == NULL || out->collection->overlay == NULL)
        return false;
    out->summary = overlay_summary(out->collection);
    return true;
}

/* Return false if the record is malformed, or memory runs out. */
static bool
read_incoming(struct store *store, const struct record *record,
              struct collection_view *view, struct side *out)
{
    struct wire_reader reader = wire_reader(record->value);

    if (!record_is_collection(record)) {
        out->summary = plain_summary(record->stamp);
        return true;
    }
    if (record->kind == RECORD_CHANGES)
        return read_unfenced(store, reader, view, out);
    if (record->form == FORM_INLINE) {
        if (!image_inline_ok(record_inline_type(record), record->value))
            return false;
        out->collection =
            collection_view_empty(view, store, record_inline_type(record));
        image_borrow(out->collection, &view->leaf, record->value);
        out->collection->stamp = record->stamp;
        out->collection->expire_ms = record->expire_ms;
        out->summary = overlay_summary(out->collection);
        return true;
    }
    view->collection = &view->local;
    if (!image_read_header(&reader, &store->pool, &view->local, &out->summary))
        return false;
    if (record->is_header) return true;
    out->collection = &view->local;
    return change_set_run(out->collection, wire_rest(&reader)) &&
           image_is_complete(out->collection, &out->summary);
}

static enum store_outcome
merge_whole(struct store *store, const struct store_key *key,
            const struct record *record, int64_t wall_ms, struct stamp *by)
{
    struct merge merge = {
        .store = store, .key = key, .record = record, .wall_ms = wall_ms};
    struct collection_view view = {.collection = NULL};
    enum store_outcome outcome = STORE_FULL;

    if (record->kind == RECORD_EXPIRY) {
        outcome = STORE_LACKING;
    } else if (read_incoming(store, record, &view, &merge.incoming)) {
        outcome = run(&merge);
    }
    collection_view_close(&view);
    if (by != NULL) *by = merge.by;
    return outcome;
}

struct pool *
store_pool(struct store *store)
{
    return &store->pool;
}

enum store_outcome
store_merge(struct store *store, const struct store_key *key,
            const struct record *record, int64_t wall_ms, struct stamp *by)
{
    struct found found = lookup_key(store, key);

    ASSERT(store->ring != NULL && record_is_of_key(record));
    if (UNLIKELY(record_is_collection(record) ||
                 (found.place.bucket != NULL &&
                  object_is_collection(place_object(found.place))))) {
        if (record->kind != RECORD_CHANGES || store->is_held)
            return merge_whole(store, key, record, wall_ms, by);
        if (by != NULL) *by = (struct stamp){0};
        return collection_changes_apply(store, key, record->value, wall_ms);
    }
    return merge_string(store, &found, key, record, wall_ms, by);
}

bool
collection_merge_floor(struct store *store, struct found *found, uint64_t hash)
{
    const struct object *object = place_object(found->place);
    struct store_key key = {.name = object_key(object),
                            .hash = hash,
                            .slot = slot_index(store, found->slot),
                            .db = object_db(object)};
    struct stamp floor = slot_floor(store, key.slot, key.db);
    struct collection copy;
    bool is_kept = true;

    if (object->stamp.bits <= floor.bits) return true;
    if (cold_is_cut_by(store, object, floor)) {
        cold_apply_floor(store, found);
        return false;
    }
    if (!object_is_indirect(object)) return false;
    layout_share(&copy, object_indirect(object).collection);
    if (overlay_clear(&copy, floor)) {
        is_kept =
            !copy.has_failed &&
            collection_entry_put(store, found, &key, &copy, PLACE_COMPACTLY, 0);
    }
    layout_deinit(&copy);
    return !is_kept;
}
