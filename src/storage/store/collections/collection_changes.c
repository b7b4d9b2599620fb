#include "storage/store/collections/collection_changes.h"

#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/collections/last_edit.h"
#include "storage/store/counts.h"
#include "storage/store/entry.h"
#include "storage/store/fetch.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/slot.h"
#include "storage/types/change_set.h"
#include "storage/types/overlay.h"

enum {
    BUSY_MS = 1000,
    SAFE_BYTES = 16 * 1024, /* a smaller change set cannot run out of memory */
};

enum step { STEP_APPLY, STEP_SKIP, STEP_EARLY, STEP_FOREIGN };

static enum step
judge_other_type(const struct object *object, struct stamp stamp,
                 const struct change_set *set)
{
    if (stamp.bits >= set->stamp.bits) {
        return stamp_node(stamp) == stamp_node(set->stamp) ? STEP_SKIP
                                                           : STEP_FOREIGN;
    }
    if (object == NULL || stamp.bits < set->base.bits) return STEP_EARLY;
    return set->type == TYPE_BYTES && stamp.bits == set->base.bits &&
                   object_is_plain_string(object) &&
                   !(object->flags & (OBJECT_TOMBSTONE | OBJECT_SIBLINGS))
               ? STEP_APPLY
               : STEP_FOREIGN;
}

/* With unfenced writes, a stamp does not tell which changes a map has. */
static bool
needs_value(const struct object *object, const struct change_set *set)
{
    return object->stamp.bits < set->stamp.bits ||
           (object_is_cold_collection(object) &&
            (set->mode == CHANGE_UNFENCED ||
             cold_head(object).overlay_version != 0));
}

/* On STEP_APPLY, the view holds what the change set applies to. */
static enum step
judge_step(struct store *store, const struct store_key *key,
           struct found *found, const struct change_set *set,
           struct collection_view *view)
{
    struct object *object =
        found->place.bucket != NULL ? place_object(found->place) : NULL;
    struct collection *collection;
    struct stamp base;

    view->collection = NULL;
    if (object == NULL) {
        return judge_other_type(NULL, slot_floor(store, key->slot, key->db),
                                set);
    }
    if (!object_is_readable(object) && needs_value(object, set))
        object = fetch_object(store, found);
    if (object == NULL) return STEP_FOREIGN;
    if (object_stored_type(object) != set->type || !object_is_readable(object))
        return judge_other_type(object, object->stamp, set);
    collection = collection_view_open(view, store, object);
    if (change_set_fits(set, collection)) return STEP_APPLY;
    base = overlay_summary(collection).base;
    if (base.bits >= set->stamp.bits &&
        stamp_node(base) == stamp_node(set->stamp))
        return STEP_SKIP;
    /* with equal stamps, an earlier unfenced change is missing */
    return collection->stamp.bits <= set->base.bits ? STEP_EARLY : STEP_FOREIGN;
}

/* Open a string that becomes TYPE_BYTES. */
static void
open_string(struct store *store, const struct found *found,
            const struct change_set *set, struct collection_view *view)
{
    struct collection *collection =
        collection_view_empty(view, store, set->type);

    collection_patch(collection, 0, 0,
                     object_value(place_object(found->place)));
    collection->stamp = set->base;
}

/* The collection may be half changed. The key is fetched again by repair. */
static void
drop_damaged(struct store *store, const struct store_key *key,
             struct found *found, int64_t wall_ms)
{
    struct object *object = place_object(found->place);

    observer_remove(store, key->slot, object, false);
    entry_drop(store, found, object, key->hash, wall_ms);
}

/* Return true if a change set needs no undo, and changes nothing that is kept
 * outside its collection. */
static bool
is_simple(const struct change_set *set)
{
    return set->mode == CHANGE_FENCED && set->type != TYPE_BYTES &&
           !set->is_renewal && set->whole.size <= SAFE_BYTES;
}

/* `set` has just been applied. Read the next change set if it can follow before
 * the entry is updated. */
static bool
read_sequel(struct wire_reader *rest, const struct collection *collection,
            const struct change_set *set, struct change_set *next)
{
    struct wire_reader reader = *rest;

    if (wire_is_done(rest) || !is_simple(set) || collection->overlay != NULL ||
        collection->elements.count == 0 || !change_set_read(&reader, next) ||
        !is_simple(next) || !change_set_fits(next, collection))
        return false;
    *rest = reader;
    return true;
}

/* A pipeline sends many change sets for one key. Each is logged, but the entry
 * is rewritten only for the last. */
static enum store_outcome
apply_sequels(struct store *store, const struct store_key *key,
              struct found *found, struct change_set set,
              struct wire_reader *rest, int64_t wall_ms)
{
    const struct object *object = place_object(found->place);
    struct collection *collection = object_indirect(object).collection;
    struct change_set next;

    for (; read_sequel(rest, collection, &set, &next); set = next) {
        counts_add_change(store, key->slot);
        if (store->observer != NULL)
            store->observer->change(store, key->slot, object, set.whole);
        store_learn(store, key->slot, next.stamp);
        if (!change_set_apply(&next, collection, STAMP_NEVER)) {
            drop_damaged(store, key, found, wall_ms);
            return STORE_FULL;
        }
    }
    collection_entry_update(store, found, key, set.whole);
    return STORE_STORED;
}

static enum store_outcome
apply_in_place(struct store *store, const struct store_key *key,
               struct found *found, const struct change_set *set,
               struct wire_reader *rest, struct stamp repaired, int64_t wall_ms)
{
    struct collection *collection =
        object_indirect(place_object(found->place)).collection;
    /* A filter has only small elements, whose allocation cannot fail. */
    bool has_undo = set->whole.size > SAFE_BYTES && set->type != TYPE_BYTES &&
                    set->type != TYPE_BLOOM;
    struct collection undo;

    if (has_undo) layout_share(&undo, collection);
    if (change_set_apply(set, collection, repaired)) {
        if (has_undo) layout_deinit(&undo);
        return apply_sequels(store, key, found, *set, rest, wall_ms);
    }
    if (has_undo) {
        layout_deinit(collection);
        *collection = undo;
    } else if (collection->has_failed && set->type == TYPE_BYTES) {
        collection->has_failed = false; /* a string grows before it changes */
    } else {
        drop_damaged(store, key, found, wall_ms);
    }
    return STORE_FULL;
}

enum store_outcome
collection_changes_apply_from(struct store *store, const struct store_key *key,
                              const struct change_set *set,
                              struct wire_reader *rest, int64_t wall_ms)
{
    struct found found = lookup_key(store, key);
    struct stamp repaired = STAMP_NEVER;
    struct collection_view view;
    enum step step = judge_step(store, key, &found, set, &view);
    bool is_busy, is_stored;
    int64_t edited_ms = 0;

    store_learn(store, key->slot, set->stamp);
    if (step != STEP_APPLY) {
        collection_view_close(&view);
        return step == STEP_SKIP ? STORE_COVERED : STORE_LACKING;
    }
    if (view.collection == NULL) open_string(store, &found, set, &view);
    if (view.collection->overlay != NULL && !store->is_filling)
        repaired = collection_entry_repaired(store, key->slot, wall_ms);
    if (set->is_renewal && !store->is_filling)
        edited_ms = last_edit_ms(store, key, place_object(found.place));
    if (view.collection != &view.local) {
        is_stored = apply_in_place(store, key, &found, set, rest, repaired,
                                   wall_ms) == STORE_STORED;
    } else {
        is_busy =
            stamp_wall_ms(set->stamp) - stamp_wall_ms(set->base) < BUSY_MS;
        is_stored =
            change_set_apply(set, &view.local, repaired) &&
            collection_entry_put(store, &found, key, &view.local,
                                 is_busy ? PLACE_CHANGED : PLACE_COMPACTLY, 0);
        collection_view_close(&view);
    }
    if (edited_ms != 0 && is_stored) last_edit_keep(store, key, edited_ms);
    return is_stored ? STORE_STORED : STORE_FULL;
}

enum store_outcome
collection_changes_apply(struct store *store, const struct store_key *key,
                         struct bytes changes, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(changes);
    enum store_outcome result = STORE_COVERED;
    struct change_set set;

    while (reader.at < reader.end) {
        enum store_outcome outcome =
            change_set_read(&reader, &set)
                ? collection_changes_apply_from(store, key, &set, &reader,
                                                wall_ms)
                : STORE_FULL;

        if (outcome != STORE_STORED && outcome != STORE_COVERED) return outcome;
        if (outcome == STORE_STORED) result = outcome;
    }
    return result;
}
