/*
 * row_sets.h - sets of a block's rows, and of a group's blocks, as bits.
 */
#ifndef STORAGE_INDEX_ROW_SETS_H
#define STORAGE_INDEX_ROW_SETS_H

#include "base/base.h"

enum {
    BLOCK_ROWS_MAX = 64, /* so that a set of rows is one word */
    GROUP_BLOCKS = 256,
    BLOCK_SET_WORDS = GROUP_BLOCKS / 64,
};

struct block_set {
    uint64_t words[BLOCK_SET_WORDS];
};

#define ROWS_FOR(at, rows)                                                     \
    for (uint64_t left_ = (rows), at;                                          \
         left_ != 0 && ((at) = (uint64_t)__builtin_ctzll(left_), true);        \
         left_ &= left_ - 1)

/* The body may remove `number` from the set. */
#define BLOCKS_FOR(number, set)                                                \
    for (uint32_t number = GROUP_BLOCKS; block_set_below(set, &(number));)

static inline uint64_t
row_bit(uint64_t at)
{
    return UINT64_C(1) << at;
}

/* A row's place in its group. */
static inline uint32_t
row_place(uint32_t number, uint64_t at)
{
    return number * BLOCK_ROWS_MAX + (uint32_t)at;
}

static inline bool
block_set_has(const struct block_set *set, uint32_t number)
{
    return set->words[number / 64] >> number % 64 & 1;
}

static inline void
block_set_put(struct block_set *set, uint32_t number, bool is_in)
{
    set->words[number / 64] &= ~row_bit(number % 64);
    set->words[number / 64] |= (uint64_t)is_in << number % 64;
}

static inline struct block_set
block_set_without(struct block_set set, const struct block_set *other)
{
    for (uint32_t i = 0; i < BLOCK_SET_WORDS; i++)
        set.words[i] &= ~other->words[i];
    return set;
}

/* Lower *number to the next member. Return false if there is none. */
static inline bool
block_set_below(const struct block_set *set, uint32_t *number)
{
    for (uint32_t end = *number; end > 0; end = (end - 1) / 64 * 64) {
        uint64_t rest = set->words[(end - 1) / 64] << (63 - (end - 1) % 64);

        if (rest == 0) continue;
        *number = end - 1 - (uint32_t)__builtin_clzll(rest);
        return true;
    }
    return false;
}

#endif
