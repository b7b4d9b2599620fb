/*
 * slot.h - the tables of one slot.
 *
 * A slot starts with one table. When that is full, a directory selects among
 * several tables by the leading bits of the hash (extendible hashing, Fagin et
 * al. 1979). One table splits at a time, so there is no long pause even if all
 * keys share a hash tag.
 *
 * Each table and each slot has a lower bound on its expiry times, in ticks of
 * 250 ms since 2020. The slots' bounds form one dense array, so finding due
 * keys reads 64 KiB instead of the keys.
 *
 * All functions require the slot's lock.
 */
#ifndef STORAGE_STORE_SLOT_H
#define STORAGE_STORE_SLOT_H

#include "storage/store/floors.h"

enum { DIR_BITS_MAX = 16, EXPIRE_TICK_MS = 250 };

#define EXPIRE_NEVER UINT32_MAX

static inline uint32_t
slot_index(const struct store *store, const struct slot *slot)
{
    return (uint32_t)(slot - store->slots);
}

static inline uint32_t
dir_bits(const struct slot *slot)
{
    return slot->one.depth;
}

static inline uint32_t
slot_table_count(const struct slot *slot)
{
    return 1u << dir_bits(slot);
}

/* Consecutive indexes may return the same table. */
static inline struct table *
slot_table(struct slot *slot, uint32_t index)
{
    return dir_bits(slot) > 0 ? slot->one.dir[index] : &slot->one;
}

static inline struct table *
slot_table_of(struct slot *slot, uint64_t hash)
{
    if (LIKELY(dir_bits(slot) == 0)) return &slot->one;
    return slot->one.dir[hash >> (64 - slot->one.depth)];
}

/* The directory index after all that share the table at index `at`. */
static inline uint32_t
slot_next_table(const struct slot *slot, const struct table *table, uint32_t at)
{
    uint32_t span = 1u << (dir_bits(slot) - table->depth);

    return (at | (span - 1)) + 1;
}

/* The tag of a hash in a table of this depth. */
static inline uint32_t
hash_tag(uint64_t hash, uint32_t depth)
{
    return (uint32_t)(hash >> (48 - depth)) & 0xffff;
}

static inline uint32_t
expire_tick(int64_t wall_ms)
{
    int64_t tick = (wall_ms - STAMP_EPOCH_MS) / EXPIRE_TICK_MS;

    if (tick < 0) return 0;
    return tick >= (int64_t)EXPIRE_NEVER ? EXPIRE_NEVER - 1 : (uint32_t)tick;
}

/* Make space for one more key. A split may change found->table and its tag. */
WARN_UNUSED int slot_reserve(struct store *store, struct found *found,
                             const struct store_key *key);
/* Shrink a sparse table. Places in it become invalid. */
void slot_shrink_table(struct store *store, struct table *table);
/* Account for a change in the number of buckets. */
void slot_count_buckets(struct store *store, int64_t buckets);
/* Free the directory if the slot is empty. */
void slot_drop_directory(struct slot *slot);
/* Lower the expiry bounds of the table and the slot to `expire_ms`. */
void slot_note_expiry(struct store *store, uint32_t slot, struct table *table,
                      int64_t expire_ms);

/* Advance the hand to its next bucket that exists, and return that table.
 * Return NULL at the end of the slot. */
struct table *slot_hand_table(struct slot *slot, struct hand *hand);
/* Move the hand to the start of the next slot. */
void slot_hand_next(struct store *store, struct hand *hand);

#endif
