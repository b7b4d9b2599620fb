/*
 * A pass costs time in proportion to all keys and blocks, so it begins only
 * when it can free a fixed share of the data. Tables and trees change between
 * steps. A block that is missed keeps its slab until a later pass.
 */
#include "storage/store/collections/collection_defrag.h"

#include "storage/store/collections/collection_view.h"
#include "storage/store/counts.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/slot.h"

enum {
    SHORT_SHARE = 128, /* of the data must be spare when memory is short */
    TICK_SHARE = 8,    /* and otherwise */
    SPARE_BYTES_MIN = 4 * HEAP_SLAB_BYTES,
    STEP_WORK = 2048,
    TICK_STEPS = 16,
    /* Each tick forgets this share of stuck_bytes, since snapshots end. */
    STUCK_DECAY_SHARE = 64,
};

static bool
begin(struct store *store, uint64_t data_bytes, uint32_t share)
{
    struct defrag *defrag = &store->defrag;
    uint64_t wanted = max_u64(data_bytes / share, SPARE_BYTES_MIN), gain;
    struct heap_blocks blocks;

    if (pool_bytes(&store->pool) == 0) return false;
    blocks = heap_count_blocks(store->heap);
    defrag->stuck_bytes = min_u64(defrag->stuck_bytes, blocks.spare_bytes);
    gain = blocks.spare_bytes - defrag->stuck_bytes;
    if (gain < wanted) return false;
    defrag->is_active = true;
    defrag->work = 0;
    defrag->expected_work =
        store->slot_count + store_count_all(store) + blocks.count;
    defrag->expected_bytes = min_u64(gain, data_bytes / SHORT_SHARE);
    heap_evacuate_begin(store->heap);
    return true;
}

static void
end(struct store *store)
{
    store->defrag.stuck_bytes = heap_evacuate_end(store->heap);
    store->defrag.rest_ticks = store->defrag.work / STEP_WORK;
    store->defrag.is_active = false;
    atomic_store(&store->defrag.credit_bytes, 0);
}

/* Return false if the budget ended first. */
static bool
visit_entry(struct defrag *defrag, struct place place, int64_t *budget)
{
    struct collection *collection;
    struct object *object;
    bool is_done;

    if (place.bucket->entry[place.at] == 0 ||
        place_heat(place) == HEAT_EXTERNAL)
        return true;
    --*budget;
    object = place_object(place);
    if (!object_is_indirect(object)) return true;
    collection = object_indirect(object).collection;
    is_done = layout_evacuate(&collection, &defrag->position, budget);
    collection_view_refresh(object, collection);
    return is_done;
}

/* Return true at the end of the hand's slot, which is locked. */
static bool
visit_slot(struct store *store, int64_t *budget)
{
    struct defrag *defrag = &store->defrag;
    struct hand *hand = &defrag->hand;
    struct table *table;

    while ((table = slot_hand_table(&store->slots[hand->slot], hand)) != NULL) {
        if (*budget <= 0) return false;
        table_prefetch_objects(table, hand->bucket);
        for (; defrag->entry < BUCKET_ENTRIES; defrag->entry++) {
            struct place place = {&table->buckets[hand->bucket], defrag->entry};

            if (!visit_entry(defrag, place, budget)) return false;
            defrag->position = (struct layout_position){0};
        }
        defrag->entry = 0;
        hand->bucket++;
    }
    defrag->entry = 0;
    defrag->position = (struct layout_position){0};
    return true;
}

static void
step(struct store *store)
{
    struct defrag *defrag = &store->defrag;
    int64_t budget = STEP_WORK;
    double progress;

    for (; budget > 0; budget--) {
        uint32_t slot = defrag->hand.slot;
        bool is_done;

        if (!store_visit_slot(store, slot)) break;
        is_done = visit_slot(store, &budget);
        store_unlock(store, slot);
        if (!is_done) break;
        slot_hand_next(store, &defrag->hand);
        if (defrag->hand.slot == 0) {
            end(store);
            return;
        }
    }
    defrag->work += (uint64_t)(STEP_WORK - budget);
    progress = (double)min_u64(defrag->work, defrag->expected_work) /
               (double)defrag->expected_work;
    atomic_store(&defrag->credit_bytes,
                 (int64_t)(progress * (double)defrag->expected_bytes));
}

bool
collection_defrag_step(struct store *store, uint64_t data_bytes)
{
    if (!store->defrag.is_active && !begin(store, data_bytes, SHORT_SHARE))
        return false;
    step(store);
    return true;
}

void
collection_defrag_tick(struct store *store, uint64_t data_bytes)
{
    struct defrag *defrag = &store->defrag;
    uint32_t i;

    heap_retire_block_slabs(store->heap);
    if (defrag->rest_ticks > 0) {
        defrag->rest_ticks--; /* so useless passes cost one step per tick */
    } else {
        defrag->stuck_bytes -= defrag->stuck_bytes / STUCK_DECAY_SHARE;
    }
    if (!defrag->is_active && !begin(store, data_bytes, TICK_SHARE)) return;
    for (i = 0; i < TICK_STEPS && defrag->is_active; i++)
        step(store);
}
