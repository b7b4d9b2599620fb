/*
 * Detach and free the tables of flushed slots. A detached table is never
 * resized, so its entries can be found until the hand has freed them.
 */
#include "storage/store/detached.h"

#include "base/memory.h"
#include "storage/store/compression/plain.h"
#include "storage/store/counts.h"
#include "storage/store/entry.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/slot.h"

/* A database may occupy a slot in which it has no entry any more. */
static bool
is_all_flushed(const struct store *store, uint32_t slot)
{
    for (uint32_t db = 0; db < store->db_end; db++) {
        if (databases_occupies(store, slot, db) &&
            !store_is_flushed(store, slot, db) &&
            (store_slot_keys(store, slot, db) > 0 ||
             store_slot_tombstones(store, slot) > 0))
            return false;
    }
    return true;
}

static void
uncount_keys(struct store *store, uint32_t slot, struct detached *detached)
{
    for (uint32_t db = 0; db < store->db_end; db++) {
        uint32_t keys = store_slot_keys(store, slot, db);

        if (keys == 0) continue;
        detached->counts[db] = !databases_is_uncounted(store, slot, db);
        if (detached->counts[db])
            counts_add(store, &store->keys[db], -(int64_t)keys);
        databases_count_key(store, slot, db, -(int32_t)keys);
        counts_add_changes(store, slot, keys);
    }
}

static void
empty_slot(struct store *store, uint32_t at)
{
    struct slot *slot = &store->slots[at];

    slot->one = (struct table){.expire_at = EXPIRE_NEVER};
    slot->used = 0;
    slot->digest = floors_digest(store, at);
    plain_charge(store, at, -INT64_MAX);
    if (store->candidates.in_slot != NULL)
        counts_add(store, &store->candidates.count,
                   -atomic_exchange(&store->candidates.in_slot[at], 0));
    if (store->ring != NULL) {
        struct ring_slot *ring = &store->ring->slots[at];

        ring->tombstones = ring->receipts = ring->stubs = 0;
        ring->tombstone_sum = 0;
    }
}

bool
detached_take(struct store *store, uint32_t slot)
{
    struct detached *detached;

    if (store->slots[slot].used <= BUCKET_ENTRIES ||
        !is_all_flushed(store, slot))
        return false;
    detached = mem_try(sizeof(*detached));
    if (detached == NULL) return false;
    *detached = (struct detached){.next = store->dbs[slot].detached,
                                  .tables.one = store->slots[slot].one,
                                  .tables.used = store->slots[slot].used};
    store->dbs[slot].detached = detached;
    store->detached_count++;
    uncount_keys(store, slot, detached);
    empty_slot(store, slot);
    return true;
}

void
detached_uncount(struct store *store, uint32_t slot, int32_t which)
{
    for (struct detached *each = store->dbs[slot].detached; each != NULL;
         each = each->next) {
        for (uint32_t db = 0; db < STORE_DBS; db++)
            each->counts[db] &= !databases_include(which, db);
    }
}

/* ---- freeing ---- */

static void
free_entry(struct store *store, uint32_t slot, struct detached *detached,
           struct table *table, struct place place)
{
    const struct object *object = place_object(place);
    uint32_t db = object_db(object);

    if (detached->counts[db] && place_has_expiry(place))
        counts_add(store, &store->expires[db], -1);
    detached->tables.used--;
    entry_release(store, slot, table, place, lookup_object_hash(store, object));
}

/* Freeing reads a key, and writes to its slab's header. Most tables are small,
 * so their first buckets count too. */
static void
prefetch_ahead(const struct table *table, uint32_t at)
{
    enum { AHEAD = 2, BUCKETS_AHEAD = 6 };

    for (uint32_t b = at > 0 ? at + BUCKETS_AHEAD : 0;
         b <= at + BUCKETS_AHEAD && b < table->bucket_count; b++)
        PREFETCH_WRITE(&table->buckets[b]);
    for (uint32_t b = at > 0 ? at + AHEAD : 0;
         b <= at + AHEAD && b < table->bucket_count; b++) {
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            const char *object =
                (const char *)entry_object(table->buckets[b].entry[i]);

            if (object == NULL) continue;
            PREFETCH_WRITE(object);
            PREFETCH(object + 63);
            heap_prefetch_slab(object);
        }
    }
}

/* Return true once all of its tables are empty. */
static bool
advance_hand(struct store *store, uint32_t slot, struct detached *detached,
             uint32_t *budget)
{
    struct hand *hand = &detached->hand;
    struct table *table;

    while ((table = slot_hand_table(&detached->tables, hand)) != NULL) {
        if (*budget == 0) return false;
        prefetch_ahead(table, hand->bucket);
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[hand->bucket], i};

            if (place.bucket->entry[i] == 0) continue;
            free_entry(store, slot, detached, table, place);
            budget_spend(budget, 1);
        }
        hand->bucket++;
        if (table->used > 0) continue;
        slot_shrink_table(store, table);
        budget_spend(budget, 1);
    }
    return true;
}

uint32_t
detached_free(struct store *store, uint32_t slot, uint32_t budget)
{
    struct detached *detached;

    while ((detached = store->dbs[slot].detached) != NULL &&
           advance_hand(store, slot, detached, &budget)) {
        store->dbs[slot].detached = detached->next;
        slot_drop_directory(&detached->tables);
        mem_free(detached);
        store->detached_count--;
    }
    return budget;
}

void
detached_free_key(struct store *store, const struct store_key *key)
{
    for (struct detached *each = store->dbs[key->slot].detached; each != NULL;
         each = each->next) {
        struct table *table = slot_table_of(&each->tables, key->hash);
        struct place place = table_find(
            table, hash_tag(key->hash, table->depth), key->db, key->name);

        if (place.bucket != NULL)
            free_entry(store, key->slot, each, table, place);
    }
}

bool
detached_free_object(struct store *store, uint32_t slot,
                     const struct object *object, uint64_t hash)
{
    for (struct detached *each = store->dbs[slot].detached; each != NULL;
         each = each->next) {
        struct table *table = slot_table_of(&each->tables, hash);
        struct place place =
            table_find_object(table, hash_tag(hash, table->depth), object);

        if (place.bucket == NULL) continue;
        free_entry(store, slot, each, table, place);
        return true;
    }
    return false;
}
