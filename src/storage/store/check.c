/*
 * Structural checks: whatever is kept twice (digests, counts, bits, bounds,
 * sums of bytes) is computed again from the entries and compared.
 */
#include "storage/store/state.h"

#include "base/memory.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/counts.h"
#include "storage/store/databases.h"
#include "storage/store/detached.h"
#include "storage/store/entry.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"
#include "storage/store/tier.h"

struct db_tally {
    int64_t keys, expires;
    uint32_t slot_keys; /* in the current slot */
};

/* What a slot's entries add up to. */
struct tally {
    int64_t candidates;
    uint64_t digest, buckets, large_bytes, paged;
    int64_t fresh;
    struct db_tally *dbs;
    uint32_t used, tombstones, stubs;
    uint64_t tombstone_bytes;
};

static bool
tombstone_ok(const struct store *store, uint32_t slot, struct place place,
             struct tally *tally)
{
    const struct object *object = place_object(place);
    uint64_t newest = object_newest(object).bits;

    if (store->ring == NULL || heat_of(place) != HEAT_TOMBSTONE) return false;
    if (object_value(object).size > 0 && !object_is_indirect(object))
        return false;
    if (place_has_expiry(place)) return false;
    if (newest < atomic_load(&store->ring->slots[slot].least)) return false;
    tally->tombstones++;
    tally->tombstone_bytes += object_total_bytes(object);
    return true;
}

static bool
entry_ok(const struct store *store, uint32_t slot, const struct table *table,
         struct place place, struct tally *tally)
{
    const struct object *object = place_object(place);
    uint32_t db = object_db(object);
    uint64_t hash = lookup_hash(store, db, object_key(object));
    int64_t expire_ms = object_expiry_ms(object);

    if (hash_tag(hash, table->depth) !=
        entry_tag(place.bucket->entry[place.at])) {
        return false;
    }
    if (object->check != object_checksum(object)) return false;
    if (!collection_entry_ok(object)) return false;
    if (!databases_may_be_in(store, slot, (int32_t)db)) return false;
    if (object_newest(object).bits <= slot_floor(store, slot, db).bits &&
        !store_is_flushed(store, slot, db))
        return false;
    if (object_newest(object).bits > store->slots[slot].clock.bits)
        return false;
    if (object_bytes(object) > HEAP_CELL_MAX)
        tally->large_bytes += mem_room(object);
    tally->paged += mapped_heap_has(store->heads, object);
    tally->digest ^= entry_digest(hash, object);
    tally->used++;
    tally->candidates += place_is_candidate(place);
    if (object->flags & OBJECT_TOMBSTONE)
        return tombstone_ok(store, slot, place, tally);
    if (heat_of(place) > HEAT_TOP &&
        !(heat_of(place) == HEAT_EXTERNAL && object_is_external(object))) {
        return false;
    }
    if (place_has_expiry(place) != (expire_ms > 0)) return false;
    if (expire_ms > 0 && expire_tick(expire_ms) < table->expire_at)
        return false;
    tally->stubs += object_is_stub(object);
    tally->fresh += heat_of(place) < HEAT_MAIN;
    tally->dbs[db].slot_keys++;
    if (databases_is_uncounted(store, slot, db)) return true;
    tally->dbs[db].keys++;
    tally->dbs[db].expires += expire_ms > 0;
    return true;
}

static bool
table_contents_ok(const struct store *store, uint32_t slot,
                  const struct table *table, struct tally *tally)
{
    uint32_t b, i;

    if (!table_ok(table)) return false;
    for (b = 0; b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};

            if (place.bucket->entry[i] == 0) continue;
            if (!entry_ok(store, slot, table, place, tally)) return false;
        }
    }
    tally->buckets += table->bucket_count;
    return true;
}

/* The tables of a slot, each once, and that the directory repeats them as
 * their depths say. */
static bool
slot_ok(const struct store *store, uint32_t slot_at, struct tally *tally)
{
    struct slot *slot = &store->slots[slot_at];
    uint32_t bound =
        atomic_load_explicit(&store->expire_at[slot_at], memory_order_relaxed);
    uint32_t count = slot_table_count(slot), i, k;
    struct tally own = {.dbs = tally->dbs};

    for (i = 0; i < count;) {
        const struct table *table = slot_table(slot, i);
        uint32_t depth = table->depth;
        uint32_t span;

        if (depth > dir_bits(slot)) return false;
        span = 1u << (dir_bits(slot) - depth);
        if (i % span != 0) return false;
        for (k = 0; k < span; k++) {
            if (slot_table(slot, i + k) != table) return false;
        }
        if (!table_contents_ok(store, slot_at, table, &own)) return false;
        if (table->used > 0 && table->expire_at < bound) return false;
        i += span;
    }
    own.digest ^= floors_digest(store, slot_at);
    if (store->ring != NULL &&
        (store->ring->slots[slot_at].tombstones != own.tombstones ||
         store->ring->slots[slot_at].stubs != own.stubs)) {
        return false;
    }
    if (own.used != slot->used || own.digest != slot->digest) return false;
    if (store->candidates.in_slot != NULL &&
        store->candidates.in_slot[slot_at] != own.candidates)
        return false;
    tally->candidates += own.candidates;
    tally->buckets += own.buckets;
    tally->large_bytes += own.large_bytes;
    tally->paged += own.paged;
    tally->fresh += own.fresh;
    tally->tombstones += own.tombstones;
    tally->tombstone_bytes += own.tombstone_bytes;
    for (i = 0; i < store->db_end; i++) {
        if (own.dbs[i].slot_keys != store_slot_keys(store, slot_at, i))
            return false;
        own.dbs[i].slot_keys = 0;
    }
    return true;
}

/* Only the store's totals include a detached entry. */
static void
tally_detached(const struct store *store, const struct detached *detached,
               struct place place, struct tally *tally)
{
    const struct object *object = place_object(place);

    if (object_bytes(object) > HEAP_CELL_MAX)
        tally->large_bytes += mem_room(object);
    tally->paged += mapped_heap_has(store->heads, object);
    tally->fresh += heat_of(place) < HEAT_MAIN;
    tally->dbs[object_db(object)].expires +=
        detached->counts[object_db(object)] && place_has_expiry(place);
    if (!(object->flags & OBJECT_TOMBSTONE)) return;
    tally->tombstones++;
    tally->tombstone_bytes += object_total_bytes(object);
}

static bool
detached_ok(const struct store *store, struct detached *detached,
            struct tally *tally)
{
    struct hand hand = {0};
    const struct table *table;
    uint32_t used = 0;

    for (; (table = slot_hand_table(&detached->tables, &hand)) != NULL;
         hand.bucket++) {
        if (hand.bucket == 0 && !table_ok(table)) return false;
        tally->buckets++;
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[hand.bucket], i};

            if (place.bucket->entry[i] == 0) continue;
            tally_detached(store, detached, place, tally);
            used++;
        }
    }
    return used == detached->tables.used;
}

bool
store_slot_ok(const struct store *store, uint32_t slot)
{
    struct db_tally dbs[STORE_DBS] = {0};
    struct tally tally = {.dbs = dbs};

    return slot_ok(store, slot, &tally);
}

bool
store_ok(const struct store *store)
{
    struct db_tally dbs[STORE_DBS] = {0};
    struct tally tally = {.dbs = dbs};
    uint32_t i;

    for (i = 0; i < store->slot_count; i++) {
        if (!slot_ok(store, i, &tally)) return false;
        for (struct detached *each = store->dbs[i].detached; each != NULL;
             each = each->next) {
            if (!detached_ok(store, each, &tally)) return false;
        }
    }
    for (i = 0; i < STORE_DBS; i++) {
        if (counts_totals(store, i).keys != dbs[i].keys) return false;
        if (counts_totals(store, i).expires != dbs[i].expires) return false;
    }
    if (store->ring != NULL) {
        struct store_ring_stats stats;

        store_ring_stats(store, &stats);
        if (stats.tombstones != tally.tombstones) return false;
        if (stats.tombstone_bytes != tally.tombstone_bytes) return false;
    }
    return store->table_bytes - store->index_bytes ==
               (int64_t)(tally.buckets * sizeof(struct bucket)) &&
           atomic_load(&store->evictor.fresh_count) == tally.fresh &&
           store->candidates.count == tally.candidates &&
           store_paged_count(store) == tally.paged &&
           heap_ok(store->heap, tally.large_bytes);
}
