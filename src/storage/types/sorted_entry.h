/*
 * sorted_entry.h - an element of a sorted set: the score, encoded to sort as
 * bytes, and then the name.
 */
#ifndef STORAGE_TYPES_SORTED_ENTRY_H
#define STORAGE_TYPES_SORTED_ENTRY_H

#include "storage/types/layout.h"

enum { SCORE_BYTES = 8 };

#define SIGN_BIT (UINT64_C(1) << 63)

/* Negative zero becomes zero, because the two compare equal. */
static inline uint64_t
sortable(double score)
{
    uint64_t bits;

    memcpy(&bits, &score, sizeof(bits));
    return bits > SIGN_BIT ? ~bits : bits | SIGN_BIT;
}

static inline uint64_t
read_sortable(struct bytes bytes)
{
    if (bytes.size < SCORE_BYTES) return SIGN_BIT;
    return __builtin_bswap64(bytes_little(bytes.data, SCORE_BYTES));
}

static inline void
set_element(struct element *out, struct bytes name, uint64_t bits)
{
    bits = bits & SIGN_BIT ? bits & ~SIGN_BIT : ~bits;
    *out = (struct element){.name = name};
    memcpy(&out->score, &bits, sizeof(bits));
}

static inline struct bytes
entry_at(const struct collection *collection, uint64_t rank)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, rank, &cursor);
    return tree_entry(&cursor);
}

#endif
