#include "storage/store/reclaim.h"

#include "base/fiber.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/plain.h"
#include "storage/store/counts.h"
#include "storage/store/databases.h"
#include "storage/store/detached.h"
#include "storage/store/entry.h"
#include "storage/store/flush.h"
#include "storage/store/lookup.h"
#include "storage/store/order.h"
#include "storage/store/slot.h"

static void
flush_table(struct store *store, struct slot *slot, struct table *table,
            flush_filter *goes, const void *context, int64_t wall_ms)
{
    uint32_t b, i;

    for (b = 0; b < table->bucket_count; b++) {
        table_prefetch_objects(table, b);
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[b], i}, 0, false};
            struct object *object;

            if (found.place.bucket->entry[i] == 0) continue;
            object = place_object(found.place);
            if (!goes(context, object)) continue;
            entry_unlink(store, &found, object,
                         lookup_object_hash(store, object), wall_ms);
        }
    }
    slot_shrink_table(store, table);
}

void
flush_matching(struct store *store, struct slot *slot, flush_filter *goes,
               const void *context, int64_t wall_ms)
{
    uint32_t count = slot_table_count(slot), i;

    if (slot->used == 0) return;
    for (i = 0; i < count;) {
        struct table *table = slot_table(slot, i);

        flush_table(store, slot, table, goes, context, wall_ms);
        i += 1u << (dir_bits(slot) - table->depth);
    }
    slot_drop_directory(slot);
}

bool
store_has_marked_slots(const struct store *store)
{
    return store->flushed_count > 0;
}

bool
store_is_reclaiming(const struct store *store)
{
    return store->flushed_count > 0 || store->detached_count > 0;
}

struct marked {
    const struct store *store;
    uint32_t slot;
};

static bool
is_marked(const void *context, const struct object *object)
{
    const struct marked *marked = context;

    return store_is_flushed(marked->store, marked->slot, object_db(object));
}

/* Return what is left of the budget, which counts entries. The directory stays
 * as it is between two calls, because a writer first frees the rest. */
static NOINLINE uint32_t
free_marked(struct store *store, uint32_t at, uint32_t budget)
{
    const struct marked marked = {store, at};
    struct slot *slot = &store->slots[at];

    if (!store->dbs[at].has_flushed) return budget;
    if (detached_take(store, at)) {
        databases_unmark(store, at);
        budget_spend(&budget, 1);
        return budget;
    }
    for (uint32_t i = store->dbs[at].reclaimed; i < slot_table_count(slot);) {
        struct table *table = slot_table(slot, i);

        store->dbs[at].reclaimed = (uint16_t)i;
        if (budget == 0) return 0;
        budget_spend(&budget, table->used);
        flush_table(store, slot, table, is_marked, &marked, 0);
        i = slot_next_table(slot, table, i);
    }
    slot_drop_directory(slot);
    databases_unmark(store, at);
    return budget;
}

void
store_reclaim_slot(struct store *store, uint32_t slot)
{
    if (UNLIKELY(store->flushed_count > 0))
        (void)free_marked(store, slot, UINT32_MAX);
}

/* ---- on access ---- */

void
store_lock(struct store *store, uint32_t slot)
{
    if (!store->is_single) store_lock_lazily(store, slot);
    if (UNLIKELY(store->flushed_count > 0))
        (void)free_marked(store, slot, UINT32_MAX);
}

bool
store_try_lock(struct store *store, uint32_t slot)
{
    if (!store->is_single && !lock_try(&store->slots[slot].lock)) return false;
    store_reclaim_slot(store, slot);
    return true;
}

void
store_lock_all(struct store *store)
{
    uint32_t i;

    for (i = 0; i < store->slot_count; i++)
        store_lock(store, i);
}

bool
store_try_lock_all(struct store *store)
{
    for (uint32_t i = 0; i < store->slot_count; i++) {
        if (store_try_lock(store, i)) continue;
        while (i > 0)
            store_unlock(store, --i);
        return false;
    }
    return true;
}

USES_THREAD_LOCAL void
store_unlock(struct store *store, uint32_t slot)
{
    if (UNLIKELY(plain_notes(store, slot) != NULL))
        compression_finish(store, slot);
    if (store->is_single) return;
    if (counts_pending.store != NULL) counts_publish(store);
    lock_drop(&store->slots[slot].lock);
}

void
store_unlock_all(struct store *store)
{
    uint32_t i;

    for (i = 0; i < store->slot_count; i++)
        store_unlock(store, i);
}

/* ---- in the background ---- */

bool
store_is_locked(const struct store *store, uint32_t slot)
{
    return lock_is_taken(&store->slots[slot].lock);
}

bool
store_try_lock_lazily(struct store *store, uint32_t slot)
{
    return store->is_single || lock_spin(&store->slots[slot].lock);
}

bool
store_visit_lazily(struct store *store, uint32_t slot)
{
    const struct store_order *order;

    if (LIKELY(store_try_lock_lazily(store, slot))) return true;
    order = order_of_store(store);
    if (order != NULL ? lock_order.sets < SETS_MODE_EXCLUSIVE
                      : !lock_order.needs_room)
        return lock_take_soon(&store->slots[slot].lock);
    if (order != NULL && !order->exclude(order->self, false)) return false;
    store_lock_lazily(store, slot);
    return true;
}

bool
store_visit_slot(struct store *store, uint32_t slot)
{
    if (!store_visit_lazily(store, slot)) return false;
    store_reclaim_slot(store, slot);
    return true;
}

bool
store_visit_within(struct store *store, uint32_t slot, uint32_t *budget)
{
    if (!store_visit_lazily(store, slot)) return false;
    if (LIKELY(store->flushed_count == 0)) return true;
    *budget = free_marked(store, slot, *budget);
    if (!store->dbs[slot].has_flushed) return true;
    store_unlock(store, slot);
    return false;
}

static bool
reclaim_step(struct store *store, uint32_t *at, bool frees_detached)
{
    uint32_t budget = RECLAIM_STEP_ENTRIES;

    if (!store_is_reclaiming(store)) return true;
    for (; *at < store->slot_count; ++*at) {
        const struct slot_dbs *dbs = &store->dbs[*at];

        if (!(dbs->has_flushed || (frees_detached && dbs->detached != NULL)) ||
            !store_visit_lazily(store, *at))
            continue;
        budget = free_marked(store, *at, budget);
        if (frees_detached) budget = detached_free(store, *at, budget);
        store_unlock(store, *at);
        if (!store_is_reclaiming(store)) return true;
        if (budget == 0) break;
    }
    return *at == store->slot_count;
}

bool
store_reclaim_from(struct store *store, uint32_t *at)
{
    return reclaim_step(store, at, true);
}

/* The marks go first, because expiry waits for that. But a slow command may
 * hold a marked slot, so a pass that reaches the end frees detached tables. */
bool
store_reclaim(struct store *store)
{
    uint32_t at;

    if (LIKELY(!store_is_reclaiming(store))) return false;
    at = store->reclaim_hand;
    if (store->flushed_count == 0 || reclaim_step(store, &at, false)) {
        at %= store->slot_count;
        if (reclaim_step(store, &at, true)) at = 0;
    }
    store->reclaim_hand = at;
    return true;
}
