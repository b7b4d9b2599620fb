/*
 * prefix_table.h - find the indexes that cover a key, however many there are.
 *
 * A table never changes, so the hooks read it without a lock.
 */
#ifndef STORAGE_INDEX_PREFIX_TABLE_H
#define STORAGE_INDEX_PREFIX_TABLE_H

#include "base/bytes.h"

struct prefix_entry {
    struct bytes prefix; /* borrowed from the index's schema */
    struct index *index;
    /* The nearest earlier entry that is a prefix of this one, or NULL. */
    const struct prefix_entry *shorter;
};

struct prefix_table {
    struct prefix_table *next_retired;
    size_t count;
    struct prefix_entry entries[]; /* sorted */
};

/* Release the result with mem_free(). */
struct prefix_table *prefix_table_new(struct index *const *indexes,
                                      size_t count);
/* Return the longest prefix of the key, or NULL. `shorter` leads to the others.
 * An index with overlapping prefixes comes more than once. */
const struct prefix_entry *prefix_table_find(const struct prefix_table *table,
                                             struct bytes key);

#endif
