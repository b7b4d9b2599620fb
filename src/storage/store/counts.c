#include "storage/store/counts.h"

#include "base/fiber.h"
#include "storage/store/merge/receipts.h"
#include "storage/store/replicate.h"
#include "storage/store/store.h"
#include "storage/store/tier.h"

thread_local struct counts_pending counts_pending;

/* No client counts the keys in a store of hints. */
USES_THREAD_LOCAL void
counts_defer(struct store *store, uint32_t slot, uint32_t db,
             struct db_totals delta)
{
    struct counts_pending *pending = &counts_pending;

    if (pending->store == store) {
        if (db < pending->first_db) pending->first_db = db;
        if (db > pending->last_db) pending->last_db = db;
    } else if (pending->store == NULL && !store->is_held &&
               lock_is_taken(&store->slots[slot].lock)) {
        pending->store = store;
        pending->first_db = pending->last_db = db;
    } else {
        counts_add_totals(store, db, delta);
        return;
    }
    pending->dbs[db].keys += delta.keys;
    pending->dbs[db].expires += delta.expires;
}

USES_THREAD_LOCAL void
counts_publish(struct store *store)
{
    struct counts_pending *pending = &counts_pending;

    if (pending->store != store) return;
    for (uint32_t db = pending->first_db; db <= pending->last_db; db++) {
        counts_add_totals(store, db, pending->dbs[db]);
        pending->dbs[db] = (struct db_totals){0};
    }
    pending->store = NULL;
}

USES_THREAD_LOCAL struct db_totals
counts_totals(const struct store *store, uint32_t db)
{
    struct db_totals totals = {0};

    if (counts_pending.store == store) totals = counts_pending.dbs[db];
    totals.keys += atomic_load(&store->keys[db]);
    totals.expires += atomic_load(&store->expires[db]);
    return totals;
}

uint64_t
store_count(const struct store *store, uint32_t db)
{
    int64_t count = counts_totals(store, db).keys;

    return count > 0 ? (uint64_t)count : 0;
}

uint64_t
store_count_expires(const struct store *store, uint32_t db)
{
    int64_t count = counts_totals(store, db).expires;

    return count > 0 ? (uint64_t)count : 0;
}

uint64_t
store_count_all(const struct store *store)
{
    uint64_t total = 0;
    uint32_t db;

    for (db = 0; db < store->db_end; db++)
        total += store_count(store, db);
    return total;
}

uint64_t
counts_all_expires(const struct store *store)
{
    uint64_t total = 0;
    uint32_t db;

    for (db = 0; db < store->db_end; db++)
        total += store_count_expires(store, db);
    return total;
}

static void
note_least(struct ring_slot *ring, uint64_t newest)
{
    if (newest < atomic_load_explicit(&ring->least, memory_order_relaxed))
        atomic_store_explicit(&ring->least, newest, memory_order_relaxed);
    if (newest < ring->walk_least) ring->walk_least = newest;
}

void
counts_add_slot_tombstone(struct store *store, uint32_t slot,
                          const struct object *object, int32_t delta)
{
    struct ring_slot *ring = &store->ring->slots[slot];

    ring->tombstones += (uint32_t)delta;
    ring->tombstone_sum += (uint64_t)delta * hash_mix(object->stamp.bits, 0);
    if (delta > 0) note_least(ring, object_newest(object).bits);
    if (UNLIKELY(receipts_is_one(object))) ring->receipts += (uint32_t)delta;
}

void
counts_add_store_tombstone(struct store *store, const struct object *object,
                           int32_t delta)
{
    struct ring *ring = store->ring;
    int64_t bytes = delta * (int64_t)object_total_bytes(object);

    atomic_fetch_add_explicit(&ring->tombstones, delta, memory_order_relaxed);
    atomic_fetch_add_explicit(&ring->tombstone_bytes, bytes,
                              memory_order_relaxed);
    if (UNLIKELY(receipts_is_one(object))) {
        counts_add(store, &ring->shedding.receipt_bytes, bytes);
    } else if (object_expiry_ms(object) == 0) {
        counts_add(store, &ring->shedding.deleted_bytes, bytes);
    }
}

void
counts_add_tombstone(struct store *store, uint32_t slot,
                     const struct object *object, int32_t delta)
{
    counts_add_slot_tombstone(store, slot, object, delta);
    counts_add_store_tombstone(store, object, delta);
}

uint32_t
store_slot_tombstones(const struct store *store, uint32_t slot)
{
    return store->ring != NULL ? store->ring->slots[slot].tombstones : 0;
}

uint32_t
store_slot_keys(const struct store *store, uint32_t slot, uint32_t db)
{
    const _Atomic uint32_t *keys = store->db_keys[db];

    return keys != NULL
               ? atomic_load_explicit(&keys[slot], memory_order_relaxed)
               : 0;
}

void
store_ring_stats(const struct store *store, struct store_ring_stats *out)
{
    const struct ring *ring = store->ring;

    *out = (struct store_ring_stats){0};
    if (ring == NULL) return;
    out->tombstones = (uint64_t)atomic_load(&ring->tombstones);
    out->tombstone_bytes = (uint64_t)atomic_load(&ring->tombstone_bytes);
    out->equal_stamps = atomic_load(&ring->equal_stamps);
    out->conflicts = atomic_load(&ring->conflicts);
    out->siblings_lost = atomic_load(&ring->siblings_lost);
    out->damaged = atomic_load(&ring->damaged);
}

void
counts_add_external(struct store *store, uint32_t bytes, bool is_stub,
                    int32_t sign)
{
    atomic_fetch_add_explicit(&store->external_count, sign,
                              memory_order_relaxed);
    if (is_stub) {
        atomic_fetch_add_explicit(&store->stub_count, sign,
                                  memory_order_relaxed);
        return;
    }
    atomic_fetch_add_explicit(&store->disk_bytes, sign * (int64_t)bytes,
                              memory_order_relaxed);
}

uint64_t
store_disk_bytes(const struct store *store)
{
    return (uint64_t)atomic_load_explicit(&store->disk_bytes,
                                          memory_order_relaxed);
}

uint64_t
store_external_count(const struct store *store)
{
    return (uint64_t)atomic_load_explicit(&store->external_count,
                                          memory_order_relaxed);
}

uint64_t
store_stub_count(const struct store *store)
{
    return (uint64_t)atomic_load_explicit(&store->stub_count,
                                          memory_order_relaxed);
}

bool
store_tier_is_exhausted(const struct store *store)
{
    uint64_t keys = 0;

    if (!atomic_load(&store->is_tier_spent)) return false;
    for (uint32_t db = 0; db < STORE_DBS; db++)
        keys += store_count(store, db);
    return keys + store_paged_count(store) > 2 * store_external_count(store);
}

uint64_t
store_paged_count(const struct store *store)
{
    return (uint64_t)atomic_load_explicit(&store->paged_count,
                                          memory_order_relaxed);
}

uint64_t
store_fetched(const struct store *store)
{
    return atomic_load_explicit(&store->fetched, memory_order_relaxed);
}

uint64_t
store_unreadable(const struct store *store)
{
    return atomic_load_explicit(&store->unreadable, memory_order_relaxed);
}

void
store_note_unreadable(struct store *store, struct store_key key)
{
    key.name = bytes_of(NULL, 0);
    atomic_fetch_add_explicit(&store->unreadable, 1, memory_order_relaxed);
    lock_take(&store->unreadable_lock);
    if (store->unreadable_key_count < UNREADABLE_KEYS_MAX)
        store->unreadable_keys[store->unreadable_key_count++] = key;
    lock_drop(&store->unreadable_lock);
}

uint32_t
store_take_unreadable(struct store *store,
                      struct store_key out[UNREADABLE_KEYS_MAX])
{
    uint32_t count;

    lock_take(&store->unreadable_lock);
    count = store->unreadable_key_count;
    memcpy(out, store->unreadable_keys, count * sizeof(*out));
    store->unreadable_key_count = 0;
    lock_drop(&store->unreadable_lock);
    return count;
}

uint64_t
store_changes(const struct store *store)
{
    uint64_t sum = 0;
    uint32_t i;

    for (i = 0; i < store->slot_count; i++)
        sum += metric_get(&store->changes[i]) & ~COUNTS_CHANGES_PAUSED;
    return sum;
}

void
store_count_expired_fields(struct store *store, uint64_t count)
{
    if (count > 0) atomic_fetch_add(&store->expired_fields, count);
}
