#include "storage/store/flush.h"

#include "storage/store/collections/collection_merge.h"
#include "storage/store/compression/training.h"
#include "storage/store/counts.h"
#include "storage/store/databases.h"
#include "storage/store/detached.h"
#include "storage/store/entry.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/merge.h"
#include "storage/store/observer.h"
#include "storage/store/reclaim.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"

static bool
is_of_db(const void *context, const struct object *object)
{
    const int32_t *db = context;

    return databases_include(*db, object_db(object));
}

void
flush_entries(struct store *store, struct slot *slot, int32_t db,
              int64_t wall_ms)
{
    if (slot->used == 0) return;
    flush_matching(store, slot, is_of_db, &db, wall_ms);
}

/* ---- floors ---- */

static void
cut_table(struct store *store, struct slot *slot, struct table *table,
          int32_t db, int64_t wall_ms)
{
    uint32_t b, i;
    bool has_gone = false;

    for (b = 0; b < table->bucket_count; b++) {
        table_prefetch_objects(table, b);
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[b], i}, 0, false};
            struct object *object;
            uint64_t hash;

            if (found.place.bucket->entry[i] == 0) continue;
            object = place_object(found.place);
            if (!databases_include(db, object_db(object))) continue;
            hash = lookup_object_hash(store, object);
            found.tag = hash_tag(hash, table->depth);
            if (!object_is_collection(object)) {
                has_gone |= merge_apply_floor(store, &found, hash, wall_ms);
            } else if (collection_merge_floor(store, &found, hash)) {
                entry_unlink(store, &found, place_object(found.place), hash,
                             wall_ms);
                has_gone = true;
            }
        }
    }
    if (!has_gone) return;
    slot_shrink_table(store, table);
    training_note_flush(store, db);
}

/* Return true if the slot may have cells below a floor now. */
static bool
set_floors(struct store *store, uint32_t slot_at, int32_t db,
           struct stamp stamp)
{
    store_learn(store, slot_at, stamp);
    if (!floors_raise(store, slot_at, db, stamp)) return false;
    observer_floor(store, slot_at, db, stamp);
    return databases_may_be_in(store, slot_at, db);
}

void
flush_raise_floors(struct store *store, uint32_t slot_at, int32_t db,
                   struct stamp stamp, int64_t wall_ms)
{
    struct slot *slot = &store->slots[slot_at];

    if (!set_floors(store, slot_at, db, stamp)) return;
    for (uint32_t i = 0; slot->used > 0 && i < slot_table_count(slot);) {
        struct table *table = slot_table(slot, i);

        cut_table(store, slot, table, db, wall_ms);
        i += 1u << (dir_bits(slot) - table->depth);
    }
}

void
store_raise_floor(struct store *store, uint32_t slot, uint32_t db,
                  struct stamp stamp, int64_t wall_ms)
{
    flush_raise_floors(store, slot, (int32_t)db, stamp, wall_ms);
}

void
store_raise_floor_lazily(struct store *store, uint32_t slot, uint32_t db,
                         struct stamp stamp, int64_t wall_ms)
{
    if (stamp.bits < store->slots[slot].clock.bits) {
        store_reclaim_slot(store, slot);
        store_raise_floor(store, slot, db, stamp, wall_ms);
    } else if (set_floors(store, slot, (int32_t)db, stamp)) {
        databases_mark(store, slot, (int32_t)db, false);
        training_note_flush(store, (int32_t)db);
    }
}

void
flush_reset_floors(struct store *store, uint32_t slot_at)
{
    struct ring_slot *ring;

    if (store->ring == NULL) return;
    ring = &store->ring->slots[slot_at];
    floors_clear(store, slot_at);
    ring->logged = 0;
    ring->shed = STAMP_NEVER;
    atomic_store_explicit(&ring->evicted, 0, memory_order_relaxed);
    atomic_store_explicit(&ring->forgotten, 0, memory_order_relaxed);
}

void
store_forget_slot(struct store *store, uint32_t slot_at)
{
    struct slot *slot = &store->slots[slot_at];

    observer_wipe(store, slot_at, -1);
    flush_entries(store, slot, -1, 0);
    flush_reset_floors(store, slot_at);
    slot->digest = 0; /* even if it was damaged */
    atomic_store_explicit(&store->ring->slots[slot_at].repaired, 0,
                          memory_order_relaxed);
}

/* ---- FLUSHDB and FLUSHALL ---- */

static void
flush_slot(struct store *store, uint32_t at, int32_t db, int64_t wall_ms)
{
    if (store->ring != NULL) {
        struct stamp floor = store_mint(store, at, wall_ms);

        (void)set_floors(store, at, db, floor);
        if (db < 0 && store->db_end > STORE_LOW_DBS)
            (void)set_floors(store, at, STORE_ALL_HIGH_DBS, floor);
    }
    training_note_flush(store, db);
    detached_uncount(store, at, db);
    if (!databases_may_be_in(store, at, db)) return;
    if (store->ring == NULL) observer_wipe(store, at, db);
    databases_mark(store, at, db, true);
}

static void
reset_counts(struct store *store, int32_t db)
{
    for (uint32_t i = 0; i < store->db_end; i++) {
        if (!databases_include(db, i)) continue;
        store->keys[i] = 0;
        store->expires[i] = 0;
    }
}

static uint32_t
lock_slots(struct store *store, const struct slot_bitmap *wanted,
           uint16_t *slots)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < ARRAY_LEN(wanted->words); i++) {
        for (uint64_t left = wanted->words[i]; left != 0; left &= left - 1) {
            uint32_t slot = 64 * i + (uint32_t)__builtin_ctzll(left);

            if (slot >= store->slot_count) return count;
            store_lock_lazily(store, slot);
            slots[count++] = (uint16_t)slot;
        }
    }
    return count;
}

/* The flush takes effect under db_lock: a write that occupies another slot
 * comes after it. If one came just before, the second attempt takes all slots.
 * Slot 0 keeps out whatever holds all locks, such as store_join_ring(). */
uint32_t
store_begin_flush(struct store *store, int32_t db, uint16_t *slots)
{
    struct slot_bitmap wanted = {{1}};

    (void)store_add_occupied(store, db, &wanted);
    for (;;) {
        uint32_t count = lock_slots(store, &wanted, slots);
        bool is_complete;

        lock_take(&store->db_lock);
        is_complete =
            count == store->slot_count ||
            (store->ring == NULL && !store_add_occupied(store, db, &wanted));
        if (is_complete) reset_counts(store, db);
        lock_drop(&store->db_lock);
        if (is_complete) return count;
        for (uint32_t i = 0; i < count; i++)
            store_unlock(store, slots[i]);
        memset(&wanted, 0xff, sizeof(wanted));
    }
}

void
store_finish_flush(struct store *store, int32_t db, const uint16_t *slots,
                   uint32_t count, int64_t wall_ms)
{
    for (uint32_t i = 0; i < count; i++)
        flush_slot(store, slots[i], db, wall_ms);
}

void
store_flush_lazily(struct store *store, int32_t db, int64_t wall_ms)
{
    for (uint32_t at = 0; at < store->slot_count; at++)
        flush_slot(store, at, db, wall_ms);
    /* A transaction may go on, so the totals do not fall to 0 yet. */
    for (uint32_t i = 0; i < store->db_end; i++) {
        struct db_totals had = counts_totals(store, i);

        if (databases_include(db, i))
            counts_change(store, 0, i,
                          (struct db_totals){-had.keys, -had.expires});
    }
}

void
store_flush_async(struct store *store, int32_t db, int64_t wall_ms)
{
    store_flush_lazily(store, db, wall_ms);
    for (uint32_t at = 0; at < store->slot_count; at++)
        store_reclaim_slot(store, at);
}

void
store_flush(struct store *store, int32_t db, bool all_locked, int64_t wall_ms)
{
    if (!all_locked) store_lock_all(store);
    store_flush_async(store, db, wall_ms);
    for (uint32_t at = 0; at < store->slot_count; at++) {
        (void)detached_free(store, at, UINT32_MAX);
        if (!all_locked) store_unlock(store, at);
    }
}
