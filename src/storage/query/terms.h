/*
 * terms.h - a document's words, stems and tags as a sorted list of hashes.
 *
 * The list decides and scores a word or tag without the text, so an index keeps
 * its entries. The hashes are keyed, so nobody can make up two terms that
 * collide.
 *
 *     entry:  | 48 bits of hash | 9 of field | 7 of occurrences |
 *
 * A larger count repeats the entry. A query's terms have the same hashes, and
 * use the other bits for flags.
 */
#ifndef STORAGE_QUERY_TERMS_H
#define STORAGE_QUERY_TERMS_H

#include "base/hash.h"
#include "storage/query/words.h"

/* In place of a field's number: all text fields. */
#define TERMS_ANY_TEXT UINT32_MAX

enum {
    TERMS_LOW_BITS = 16,
    TERMS_COUNT_BITS = 7,
    TERMS_COUNT_MAX = (1 << TERMS_COUNT_BITS) - 1,
    TERMS_STEMMED_BYTES = 4,
};

enum terms_kind {
    TERMS_WORD,
    TERMS_STEM,       /* of a word that differs from it */
    TERMS_SHORT_STEM, /* the same below TERMS_STEMMED_BYTES; for level 12 */
    TERMS_TAG,        /* plus the field's number */
};

struct term_list {
    const uint64_t *entries;
    uint32_t count;
};

/* What a query needs of a document. Zero stands for nothing. */
struct terms_choice {
    bool fields[SCHEMA_FIELDS_MAX];
    bool stems[256];         /* by their first byte */
    bool wants_all;          /* terms of those fields, or else: */
    struct term_list wanted; /* sorted */
};

/* Zero it before the first use. */
struct terms {
    struct term_list list;
    uint32_t length; /* the words that were read, times their weights */
    struct buf entries, table;
};

/* List the terms of a document's values, or only those of `choice` unless that
 * is NULL. Without memory, words->has_failed is set. */
void terms_read(struct terms *terms, struct words *words,
                const struct schema *schema, const struct bytes *values,
                const struct hash_key *key, const struct terms_choice *choice);
void terms_deinit(struct terms *terms);

uint64_t terms_hash(const struct hash_key *key, uint32_t kind,
                    struct bytes text);
/* Return the entries with this hash. */
struct term_list terms_find(struct term_list list, uint64_t hash);
/* Skip entries until both lists begin with the same hash. Return false if one
 * of them ends. The time follows the shorter list. */
bool terms_align(struct term_list *one, struct term_list *other);
/* Return true if one of a document's entries is of this field. */
bool terms_are_in(struct term_list found, uint32_t field);
/* Return the weighted count of one term's entries, over all fields. */
double terms_frequency(const struct schema *schema, struct term_list found,
                       bool is_stem);
/* For qsort() of entries. */
int terms_compare(const void *one, const void *other);

static inline uint64_t
terms_hash_of(uint64_t entry)
{
    return entry >> TERMS_LOW_BITS << TERMS_LOW_BITS;
}

static inline void
terms_skip(struct term_list *list, uint32_t count)
{
    list->entries += count;
    list->count -= count;
}

static inline bool
terms_has_field(const struct schema_field *field)
{
    return (field->type == SCHEMA_TEXT || field->type == SCHEMA_TAG) &&
           !schema_has_flag(field, SCHEMA_NOINDEX);
}

#endif
