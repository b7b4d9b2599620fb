/*
 * Slot locks, and the growth and traversal of a slot's tables.
 */
#include "storage/store/slot.h"

#include "base/err.h"
#include "base/fiber.h"
#include "base/memory.h"
#include "storage/store/counts.h"
#include "storage/store/lookup.h"
#include "storage/store/order.h"
#include "storage/store/reclaim.h"
#include "storage/store/store.h"
#include "storage/store/table.h"

#include <string.h>

static_assert(sizeof(struct slot) == 64, "a slot is a cache line");

static NOINLINE void
lock_in_sets(struct store *store, uint32_t slot)
{
    ASSERT(lock_order_allows_slots() || order_of_store(store) == NULL);
    lock_yield();
    lock_take(&store->slots[slot].lock);
}

USES_THREAD_LOCAL void
store_lock_lazily(struct store *store, uint32_t slot)
{
    if (store->is_single) return;
    if (lock_order.sets == SETS_MODE_NONE) {
        lock_take(&store->slots[slot].lock);
    } else {
        lock_in_sets(store, slot);
    }
}

void
store_set_leased(struct store *store, uint32_t slot, bool is_leased)
{
    atomic_store(&store->is_leased[slot], is_leased);
}

bool
store_is_leased(const struct store *store, uint32_t slot)
{
    return atomic_load(&store->is_leased[slot]);
}

uint64_t
store_digest(const struct store *store, uint32_t slot)
{
    return store->slots[slot].digest;
}

void
slot_note_expiry(struct store *store, uint32_t slot, struct table *table,
                 int64_t expire_ms)
{
    uint32_t tick = expire_tick(expire_ms);

    if (tick < table->expire_at) table->expire_at = tick;
    if (tick <
        atomic_load_explicit(&store->expire_at[slot], memory_order_relaxed)) {
        atomic_store_explicit(&store->expire_at[slot], tick,
                              memory_order_relaxed);
    }
}

void
slot_count_buckets(struct store *store, int64_t buckets)
{
    counts_add(store, &store->table_bytes,
               buckets * (int64_t)sizeof(struct bucket));
}

void
slot_shrink_table(struct store *store, struct table *table)
{
    int64_t before = table->bucket_count;

    table_shrink(table);
    if (before != table->bucket_count) {
        slot_count_buckets(store, (int64_t)table->bucket_count - before);
    }
}

static int
directory_grow(struct slot *slot)
{
    uint32_t bits = dir_bits(slot), count = 1u << bits, i;
    struct table **dir;

    if (bits == DIR_BITS_MAX) return ERR_MEMORY;
    dir = mem_try((size_t)count * 2 * sizeof(struct table *));
    if (dir == NULL) return ERR_MEMORY;
    if (dir_bits(slot) == 0) {
        struct table *first = mem_try(sizeof(*first));

        if (first == NULL) {
            mem_free(dir);
            return ERR_MEMORY;
        }
        *first = slot->one;
        dir[0] = dir[1] = first;
        slot->one = (struct table){.expire_at = EXPIRE_NEVER};
    } else {
        for (i = 0; i < count; i++)
            dir[2 * i] = dir[2 * i + 1] = slot->one.dir[i];
    }
    mem_free(slot->one.dir);
    slot->one.dir = dir;
    slot->one.depth = (uint16_t)(bits + 1);
    return ERR_OK;
}

static void
move_entries(struct store *store, struct table *from, struct table *halves[2])
{
    uint32_t b, i;

    for (b = 0; b < from->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&from->buckets[b], i}, to;
            struct object *object;
            struct table *half;
            uint64_t hash;

            if (place.bucket->entry[i] == 0) continue;
            object = place_object(place);
            hash = lookup_object_hash(store, object);
            half = halves[hash >> (63 - from->depth) & 1];
            to = table_add(half, hash_tag(hash, half->depth), object);
            table_copy_meta(half, to, from, place);
        }
    }
}

/* Reserves in each half as much as the whole has: any share fits. */
static int
split_halves(const struct table *whole, struct table *halves[2])
{
    uint32_t i;

    for (i = 0; i < 2; i++) {
        halves[i] = mem_try(sizeof(struct table));
        if (halves[i] == NULL) return ERR_MEMORY;
        *halves[i] = (struct table){.depth = (uint16_t)(whole->depth + 1),
                                    .has_field_expiry = whole->has_field_expiry,
                                    .expire_at = whole->expire_at,
                                    .bucket_count = whole->bucket_count};
        halves[i]->buckets = mem_try_aligned(
            (size_t)whole->bucket_count * sizeof(struct bucket), 64);
        if (halves[i]->buckets == NULL) return ERR_MEMORY;
        memset(halves[i]->buckets, 0,
               (size_t)whole->bucket_count * sizeof(struct bucket));
    }
    return ERR_OK;
}

/* Splits the full table of `hash` in two by the next bit of the hash. */
static int
split_table(struct store *store, struct slot *slot, uint64_t hash)
{
    struct table *whole = slot_table_of(slot, hash), *halves[2] = {NULL, NULL};
    uint32_t first, span, i, bits;
    int64_t before = whole->bucket_count, after;

    if (whole->depth == dir_bits(slot)) {
        if (directory_grow(slot) != ERR_OK) return ERR_MEMORY;
        whole = slot_table_of(slot, hash);
    }
    if (split_halves(whole, halves) != ERR_OK) {
        for (i = 0; i < 2; i++) {
            if (halves[i] != NULL) mem_free(halves[i]->buckets);
            mem_free(halves[i]);
        }
        return ERR_MEMORY;
    }
    move_entries(store, whole, halves);
    bits = dir_bits(slot);
    span = 1u << (bits - whole->depth);
    first = (uint32_t)(hash >> (64 - bits)) & ~(span - 1);
    for (i = 0; i < span; i++)
        slot->one.dir[first + i] = halves[i >= span / 2];
    table_shrink(halves[0]);
    table_shrink(halves[1]);
    after = (int64_t)halves[0]->bucket_count + halves[1]->bucket_count;
    slot_count_buckets(store, after - before);
    table_deinit(whole);
    mem_free(whole);
    return ERR_OK;
}

int
slot_reserve(struct store *store, struct found *found,
             const struct store_key *key)
{
    uint32_t tries;

    for (tries = 0; tries <= DIR_BITS_MAX; tries++) {
        int64_t before = found->table->bucket_count;
        int err = table_reserve(found->table, store->is_filling);

        if (err == ERR_OK) {
            int64_t more = (int64_t)found->table->bucket_count - before;

            if (more != 0) slot_count_buckets(store, more);
            return ERR_OK;
        }
        if (err != ERR_LIMIT) return err;
        err = split_table(store, found->slot, key->hash);
        if (err != ERR_OK) return err;
        found->table = slot_table_of(found->slot, key->hash);
        found->tag = hash_tag(key->hash, found->table->depth);
    }
    return ERR_MEMORY;
}

void
slot_drop_directory(struct slot *slot)
{
    uint32_t count = slot_table_count(slot), i;

    if (dir_bits(slot) == 0 || slot->used > 0) return;
    for (i = 0; i < count;) {
        struct table *table = slot->one.dir[i];

        i += 1u << (slot->one.depth - table->depth);
        table_deinit(table);
        mem_free(table);
    }
    mem_free(slot->one.dir);
    slot->one = (struct table){.expire_at = EXPIRE_NEVER};
}

struct table *
slot_hand_table(struct slot *slot, struct hand *hand)
{
    while (hand->table < slot_table_count(slot)) {
        struct table *table = slot_table(slot, hand->table);

        if (hand->bucket < table->bucket_count) return table;
        hand->bucket = 0;
        hand->table = slot_next_table(slot, table, hand->table);
    }
    return NULL;
}

void
slot_hand_next(struct store *store, struct hand *hand)
{
    hand->slot = (hand->slot + 1) & (store->slot_count - 1);
    hand->table = hand->bucket = 0;
}
