/*
 * A hand visits only the slots in which store->needs_tidying is set. It clears
 * the flag on entry, and sets it again for a collection that is not idle yet.
 */
#include "storage/store/collections/collection_tidy.h"

#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/preload.h"
#include "storage/store/compression/plain.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/lookup.h"
#include "storage/store/slot.h"
#include "storage/store/stamp_time.h"
#include "storage/types/image.h"

enum {
    IDLE_MS = 2000,
    TICK_ENTRIES = 4096,
    INLINE_COST = 8, /* in entries looked at */
    TICK_NODES = 16 * 1024,
    LOCK_BUCKETS = 32,
    GROWTH_SHARE = 32, /* of maxmemory; see collection_tidy_is_due() */
};

static void
store_inline(struct store *store, struct found *found,
             struct collection *collection)
{
    const struct object *object = place_object(found->place);
    struct store_key key =
        lookup_key_of(store, slot_index(store, found->slot), object);
    struct collection copy;

    found->tag = hash_tag(key.hash, found->table->depth);
    layout_share(&copy, collection);
    if (!collection_entry_put(store, found, &key, &copy, PLACE_COMPACTLY, 0))
        store->needs_tidying[key.slot] = true;
    layout_deinit(&copy);
}

/* An overlay that is part of the version stays until the map's next write. Its
 * obsolete shields must not use up the budget of the next outage. */
static void
tidy_overlay(struct store *store, uint32_t slot, struct collection *collection,
             int64_t wall_ms)
{
    bool may_fold = overlay_version(collection) == 0;

    if (!may_fold && collection->overlay->shield_bytes == 0) return;
    if (!overlay_is_obsolete(collection,
                             collection_entry_repaired(store, slot, wall_ms))) {
        store->needs_tidying[slot] = true;
    } else if (may_fold) {
        overlay_fold(collection);
        layout_drop_logged(collection); /* that image has the shields */
    } else {
        layout_discount_shields(collection);
    }
}

/* Return the cost. */
static uint32_t
tidy_entry(struct store *store, struct found *found, int64_t wall_ms)
{
    const struct object *object = place_object(found->place);
    uint32_t slot = slot_index(store, found->slot);
    int64_t idle_ms =
        stamp_time_ms(store, wall_ms) - stamp_wall_ms(object->stamp);
    struct collection *collection;

    if (!object_is_indirect(object) || (object->flags & OBJECT_TOMBSTONE))
        return 1;
    collection = object_indirect(object).collection;
    if (collection->overlay != NULL && collection->elements.count > 0)
        tidy_overlay(store, slot, collection, wall_ms);
    if (image_fits_inline(collection) &&
        (idle_ms > IDLE_MS || store->untidied_slots > 0)) {
        if (store->untidied_slots > 0)
            store->tidied_bytes -=
                min_u64(store->tidied_bytes, layout_memory(collection));
        store_inline(store, found, collection);
        return INLINE_COST;
    }
    if (image_fits_inline(collection)) store->needs_tidying[slot] = true;
    return 1;
}

/* Visit some buckets of the hand's slot. Return false at the slot's end. */
static bool
tidy_buckets(struct store *store, struct hand *hand, uint32_t *budget,
             int64_t wall_ms)
{
    struct slot *slot = &store->slots[hand->slot];
    struct table *table;
    uint32_t looked, i;

    if (hand->table == 0 && hand->bucket == 0)
        store->needs_tidying[hand->slot] = false;
    for (looked = 0; looked < LOCK_BUCKETS; looked++, hand->bucket++) {
        table = slot_hand_table(slot, hand);
        if (table == NULL) return false;
        budget_spend(budget, 1);
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[hand->bucket], i}, 0, false};

            if (found.place.bucket->entry[i] == 0 ||
                place_heat(found.place) == HEAT_EXTERNAL) {
                continue;
            }
            budget_spend(budget, tidy_entry(store, &found, wall_ms));
        }
    }
    return true;
}

static void
advance(struct store *store, uint32_t budget, int64_t wall_ms)
{
    struct hand *hand = &store->tidy_hand;
    uint32_t left = store->slot_count;

    while (budget > 0 && left > 0) {
        uint32_t slot = hand->slot;
        bool has_more = false;

        if (store->needs_tidying[slot] || hand->table > 0 || hand->bucket > 0) {
            if (!store_visit_slot(store, slot)) return;
            has_more = tidy_buckets(store, hand, &budget, wall_ms);
            store_unlock(store, slot);
        }
        if (has_more) continue;
        slot_hand_next(store, hand);
        left--;
        if (store->untidied_slots > 0 && --store->untidied_slots == 0) return;
    }
}

void
collection_tidy(struct store *store, int64_t wall_ms)
{
    preload_tick(store);
    if (store->is_filling) return;
    if (pool_bytes(&store->pool) > 0)
        (void)tree_sweep(&store->pool, TICK_NODES);
    lock_take(&store->evictor.lock);
    store->tidied_bytes =
        min_u64(store->tidied_bytes, pool_bytes(&store->pool));
    if (pool_bytes(&store->pool) > 0 || store->untidied_slots > 0)
        advance(store, TICK_ENTRIES, wall_ms);
    lock_drop(&store->evictor.lock);
}

bool
collection_tidy_is_due(const struct store *store)
{
    return plain_is_compressing(store) &&
           (store->untidied_slots > 0 ||
            pool_bytes(&store->pool) >
                store->tidied_bytes + store->evictor.max_bytes / GROWTH_SHARE);
}

uint64_t
collection_tidy_hurry(struct store *store, uint64_t budget, int64_t wall_ms)
{
    enum { ENTRY_BYTES = 256 };
    uint64_t before = pool_bytes(&store->pool);

    if (!collection_tidy_is_due(store)) return 0;
    if (store->untidied_slots == 0) {
        store->untidied_slots = store->slot_count;
        store->tidied_bytes = before;
    }
    advance(store, (uint32_t)min_u64(budget / ENTRY_BYTES, TICK_ENTRIES),
            wall_ms);
    return before - min_u64(before, pool_bytes(&store->pool));
}
