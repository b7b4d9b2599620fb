/*
 * hash_index.h - an intrusive hash table that finds structures by their hash.
 *
 * The caller compares keys. A zeroed index is empty, and an empty one holds no
 * memory.
 */
#ifndef BASE_HASH_INDEX_H
#define BASE_HASH_INDEX_H

#include "base/base.h"

struct hash_link {
    struct hash_link *next;
    uint64_t hash;
};

struct hash_index {
    struct hash_link **buckets;
    size_t bucket_count, count;
};

void hash_index_add(struct hash_index *index, struct hash_link *link,
                    uint64_t hash);
void hash_index_remove(struct hash_index *index, const struct hash_link *link);
/* Return the first or the next link with that hash, or NULL. */
struct hash_link *hash_index_first(const struct hash_index *index,
                                   uint64_t hash);
struct hash_link *hash_index_next(const struct hash_link *link);

#endif
