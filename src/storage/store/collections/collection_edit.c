/*
 * An inline collection is edited in a private copy, and an indirect one in
 * place. The stamp is minted at the start, because marks need it.
 */
#include "storage/store/collections/collection_edit.h"

#include "storage/object/codec.h"
#include "storage/store/clock.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/field_expiry.h"
#include "storage/store/collections/last_edit.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/lookup.h"
#include "storage/store/shed.h"
#include "storage/store/slot.h"
#include "storage/store/stamp_time.h"
#include "storage/store/write_context.h"
#include "storage/types/change_set.h"
#include "storage/types/overlay.h"

enum {
    BUSY_MS = 1000,
    /* Expired hash fields that a write removes, plus one for each operation. */
    EXPIRED_PER_WRITE = 64,
    /* Always allowed; otherwise twice the size of the elements. */
    SHIELD_BYTES_MIN = 1024 * 1024,
    OPERATIONS_KEPT = 1024 * 1024, /* bytes of buffer between commands */
};

static struct write_context *
context_of(const struct store *store, uint32_t slot)
{
    return store->ring != NULL ? store->ring->slots[slot].context : NULL;
}

static enum change_mode
mode_of(const struct store *store, const struct write_context *context,
        const struct collection *collection)
{
    const struct overlay *overlay = collection->overlay;

    if (LIKELY(context == NULL || context->mode == CHANGE_FENCED) ||
        !type_is_map(collection->type)) {
        return CHANGE_FENCED;
    }
    if (context->mode == CHANGE_UNFENCED) return CHANGE_UNFENCED;
    if (shed_stops_shields(store, overlay == NULL)) return CHANGE_UNSHIELDED;
    if (overlay != NULL &&
        overlay->marks.bytes >
            max_u64(SHIELD_BYTES_MIN, 2 * collection->elements.bytes))
        return CHANGE_UNSHIELDED;
    return context->mode;
}

/* Keep the elements of the key's previous value out of a new map. */
static void
separate_from_past(struct collection *collection, struct store *store,
                   const struct store_key *key, const struct object *dead)
{
    enum change_mode mode =
        mode_of(store, context_of(store, key->slot), collection);
    uint64_t past = dead != NULL ? object_newest(dead).bits : 0;

    /* another owner may get the map before it gets the flush */
    past = max_u64(past, slot_floor(store, key->slot, key->db).bits);
    /* a floor removes elements, and a volatile policy must spare most keys */
    if (dead == NULL &&
        (mode != CHANGE_UNFENCED ||
         !policy_is_volatile(policy_of(store, key->db, key->name))))
        past = max_u64(past, policy_evicted_through(store, key).bits);
    store_learn(store, key->slot, (struct stamp){past});
    if (mode == CHANGE_UNFENCED) {
        collection->stamp.bits = past;
        overlay_ensure(collection)->floor.bits = past;
        collection->overlay->newest.bits = past;
        return;
    }
    collection->horizon.bits = past;
}

/* Open what a key without a visible value starts from. */
static void
open_absent(struct collection_edit *edit, struct store *store,
            enum value_type type)
{
    const struct object *dead = NULL;

    if (store->ring != NULL && type_is_map(type)) {
        struct found found = lookup_key(store, &edit->key);

        if (found.place.bucket != NULL) dead = place_object(found.place);
    }
    if (dead != NULL && (dead->flags & OBJECT_TOMBSTONE) &&
        object_stored_type(dead) == type) {
        (void)collection_view_open(&edit->view, store, dead);
        return;
    }
    edit->kind = EDIT_CREATE;
    (void)collection_view_empty(&edit->view, store, type);
    if (store->ring != NULL && type_is_map(type))
        separate_from_past(&edit->view.local, store, &edit->key, dead);
}

static void
open_string(struct collection_edit *edit, struct store *store,
            const struct object *string)
{
    struct collection *collection =
        collection_view_empty(&edit->view, store, TYPE_BYTES);

    collection_patch(collection, 0, 0, object_value(string));
    collection->stamp = string->stamp;
}

struct collection *
collection_edit_begin(struct collection_edit *edit, struct store *store,
                      const struct store_key *key, const struct object *live,
                      enum value_type type, bool may_fail, int64_t wall_ms)
{
    const struct write_context *context = context_of(store, key->slot);
    struct collection *collection;
    bool is_indirect;

    edit->key = *key;
    edit->kind = EDIT_CHANGE;
    edit->wall_ms = wall_ms;
    if (live == NULL) {
        open_absent(edit, store, type);
    } else if (object_is_collection(live)) {
        (void)collection_view_open(&edit->view, store, live);
    } else {
        open_string(edit, store, live);
    }
    collection = edit->view.collection;
    collection->now_ms = expiry_clock(store, wall_ms);
    is_indirect = collection != &edit->view.local;
    edit->started = collection->stamp;
    edit->is_busy =
        stamp_time_ms(store, wall_ms) - stamp_wall_ms(collection->stamp) <
        BUSY_MS;
    edit->has_undo = may_fail && is_indirect && type != TYPE_BYTES;
    if (edit->has_undo) layout_share(&edit->undo, collection);
    edit->operations.used = 0;
    edit->change = (struct change){
        .mode = mode_of(store, context, collection),
        .stamp = clock_mint(store, &store->slots[key->slot], wall_ms),
    };
    if (edit->kind == EDIT_CHANGE &&
        (store->ring != NULL || (is_indirect && store->observer != NULL))) {
        edit->change.ops = &edit->operations;
    }
    change_set_begin(collection, &edit->change);
    if (live != NULL && !object_is_collection(live)) {
        /* a replica may have missed the string's last EXPIRE */
        collection_set_expiry(collection, object_expiry_ms(live));
    } else if (live == NULL && collection->expire_ms != 0) {
        collection_set_expiry(collection, 0);
    }
    return collection;
}

void
collection_edit_keep_undo(struct collection_edit *edit)
{
    struct collection *collection = edit->view.collection;

    if (edit->has_undo || collection == &edit->view.local ||
        edit->change.is_changed)
        return;
    edit->has_undo = true;
    layout_share(&edit->undo, collection);
}

struct collection *
collection_edit_replace(struct collection_edit *edit, struct store *store,
                        const struct store_key *key, enum value_type type,
                        int64_t wall_ms)
{
    edit->key = *key;
    edit->kind = EDIT_REPLACE;
    edit->wall_ms = wall_ms;
    edit->has_undo = edit->is_busy = false;
    edit->operations.used = 0;
    collection_view_empty(&edit->view, store, type)->now_ms =
        expiry_clock(store, wall_ms);
    return edit->view.collection;
}

static void
finish(struct collection_edit *edit)
{
    if (edit->has_undo) layout_deinit(&edit->undo);
    edit->has_undo = false;
    collection_view_close(&edit->view);
    if (UNLIKELY(edit->operations.room > OPERATIONS_KEPT))
        buf_deinit(&edit->operations);
}

static bool
is_current(const struct collection_edit *edit, const struct found *found)
{
    return edit->kind != EDIT_CHANGE ||
           (found->place.bucket != NULL &&
            place_object(found->place)->stamp.bits == edit->started.bits);
}

void
collection_edit_roll_back(struct collection_edit *edit, struct store *store)
{
    struct collection *collection = edit->view.collection;
    struct found found = lookup_key(store, &edit->key);

    if (collection != &edit->view.local && is_current(edit, &found)) {
        if (edit->has_undo) {
            layout_deinit(collection);
            *collection = edit->undo;
            edit->has_undo = false;
        }
        collection->change = NULL;
        collection->has_failed = false;
    }
    finish(edit);
}

/* Complete the change set. Return false if there is nothing to store. */
static bool
end_change(struct collection_edit *edit, struct store *store)
{
    struct collection *collection = edit->view.collection;
    struct stamp repaired = STAMP_NEVER;

    if (edit->change.is_changed &&
        (edit->change.mode == CHANGE_FENCED ||
         edit->change.mode == CHANGE_UNSHIELDED) &&
        field_expiry_is_used(collection)) {
        uint64_t before = collection->elements.count;

        field_expiry_before_removal(store, &edit->key, collection);
        collection_remove_expired(collection, EXPIRED_PER_WRITE +
                                                  edit->change.operation_count);
        store_count_expired_fields(store, before - collection->elements.count);
    }
    if (edit->change.is_changed && collection->expire_ms != 0 &&
        collection->elements.count == 0 && type_is_map(collection->type)) {
        collection_set_expiry(collection, 0);
    }
    if (collection->overlay != NULL)
        repaired =
            collection_entry_repaired(store, edit->key.slot, edit->wall_ms);
    return change_set_end(collection, repaired);
}

uint64_t
collection_edit_expansion(const struct collection_edit *edit)
{
    const struct collection *collection = edit->view.collection;

    if (collection != &edit->view.local || edit->kind != EDIT_CHANGE ||
        !edit->change.is_changed)
        return 0;
    if (layout_is_small(collection) && collection->index.count == 0 &&
        (edit->change.mode != CHANGE_UNFENCED ||
         collection->elements.count == 0))
        return 0;
    return layout_memory(collection);
}

uint64_t
collection_edit_expiry_expansion(struct store *store,
                                 const struct store_key *key)
{
    const struct write_context *context = context_of(store, key->slot);
    const struct object *object;

    if (LIKELY(context == NULL || context->mode != CHANGE_UNFENCED)) return 0;
    object = place_object(lookup_key(store, key).place);
    if (object_is_indirect(object) || !type_is_map(object_stored_type(object)))
        return 0;
    return codec_plain_bytes(object) + sizeof(struct collection) +
           sizeof(struct overlay);
}

static void
stamp_replacement(struct collection_edit *edit, struct store *store)
{
    struct collection *collection = edit->view.collection;

    collection->stamp =
        clock_mint(store, &store->slots[edit->key.slot], edit->wall_ms);
    if (store->ring != NULL && type_is_map(collection->type))
        collection->horizon = collection->stamp;
}

static bool
commit_change(struct collection_edit *edit, struct store *store)
{
    struct write_context *context = context_of(store, edit->key.slot);
    struct collection *collection = edit->view.collection;
    struct found found = lookup_key(store, &edit->key);
    bool is_first_string_edit =
        collection == &edit->view.local && collection->type == TYPE_BYTES;
    bool is_stored = true;
    int64_t edited_ms = 0;

    /* Before end_change(), because removing expired fields is no edit. */
    if (store->ring != NULL && edit->kind == EDIT_CHANGE &&
        edit->change.is_changed && is_current(edit, &found) &&
        change_set_mark_renewal(&edit->change))
        edited_ms = last_edit_ms(store, &edit->key, place_object(found.place));
    if (edit->kind == EDIT_REPLACE) {
        stamp_replacement(edit, store);
    } else if (!is_current(edit, &found) || !end_change(edit, store)) {
        finish(edit);
        return true;
    }
    if (collection != &edit->view.local) {
        collection_entry_update(store, &found, &edit->key,
                                buf_bytes(&edit->operations));
    } else {
        found.is_dead =
            found.place.bucket != NULL &&
            store_hides(store, place_object(found.place), edit->wall_ms);
        is_stored = collection_entry_put(
            store, &found, &edit->key, collection,
            edit->is_busy ? PLACE_CHANGED : PLACE_COMPACTLY, 0);
    }
    if (edited_ms != 0 && is_stored)
        last_edit_keep(store, &edit->key, edited_ms);
    if (context != NULL && context->is_self_contained && is_first_string_edit)
        edit->operations.used = 0;
    if (context != NULL && is_stored)
        write_context_capture(context, edit->key.hash,
                              buf_bytes(&edit->operations));
    finish(edit);
    return is_stored;
}

bool
collection_edit_commit(struct collection_edit *edit, struct store *store)
{
    if (edit->kind == EDIT_REPLACE || edit->change.is_changed ||
        edit->view.collection != &edit->view.local)
        return commit_change(edit, store);
    finish(edit); /* an unchanged private copy needs no second lookup */
    return true;
}

void
collection_edit_deinit(struct collection_edit *edit)
{
    buf_deinit(&edit->operations);
}
