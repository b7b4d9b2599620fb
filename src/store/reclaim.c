#include "store/reclaim.h"

#include "store/entry.h"
#include "store/flush.h"
#include "store/lookup.h"
#include "store/slot.h"

enum { STEP_ENTRIES = 5000 };

_Static_assert(STORE_DBS <= 16, "struct flushed has a bit for each database");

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

void
flush_mark(struct store *store, uint32_t slot, int32_t db)
{
    struct flushed *flushed = &store->flushed[slot];

    if (store->slots[slot].used == 0) return;
    if (flushed->dbs == 0) store->flushed_count++;
    flushed->dbs |= flush_db_bits(db);
}

bool
store_is_reclaiming(const struct store *store)
{
    return store->flushed_count > 0;
}

bool
store_is_flushed(const struct store *store, uint32_t slot, uint32_t db)
{
    return store->flushed[slot].dbs >> db & 1;
}

static bool
is_marked(const void *context, const struct object *object)
{
    const uint16_t *dbs = context;

    return *dbs >> object_db(object) & 1;
}

static NOINLINE void
free_marked(struct store *store, uint32_t slot)
{
    struct flushed *flushed = &store->flushed[slot];
    uint16_t dbs = flushed->dbs;

    if (dbs == 0) return;
    flush_matching(store, &store->slots[slot], is_marked, &dbs, 0);
    store->dbs[slot] &= (uint16_t)~dbs;
    flushed->uncounted = 0;
    flushed->dbs = 0;
    store->flushed_count--;
}

void
store_reclaim_slot(struct store *store, uint32_t slot)
{
    if (UNLIKELY(store_is_reclaiming(store))) free_marked(store, slot);
}

/* ---- on access ---- */

void
store_lock(struct store *store, uint32_t slot)
{
    if (!store->is_single) lock_take(&store->slots[slot].lock);
    if (UNLIKELY(store->flushed_count > 0)) free_marked(store, slot);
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

/* ---- in the background ---- */

bool
store_reclaim_from(struct store *store, uint32_t *at)
{
    uint32_t budget = STEP_ENTRIES;

    for (; *at < store->slot_count && budget > 0; ++*at) {
        if (store->flushed[*at].dbs == 0) continue;
        store_lock_lazily(store, *at);
        budget_spend(&budget, store->slots[*at].used);
        free_marked(store, *at);
        store_unlock(store, *at);
    }
    return *at == store->slot_count;
}

bool
store_reclaim(struct store *store)
{
    uint32_t at;

    if (LIKELY(!store_is_reclaiming(store))) return false;
    at = store->reclaim_hand;
    store->reclaim_hand = store_reclaim_from(store, &at) ? 0 : at;
    return true;
}
