/*
 * sorted_index.h - the index of a large sorted set, from name to score.
 */
#ifndef STORAGE_TYPES_SORTED_INDEX_H
#define STORAGE_TYPES_SORTED_INDEX_H

#include "storage/types/layout.h"

/* Index a set that has outgrown its single leaf. */
void sorted_index_build(struct collection *collection);
void sorted_index_decode(const struct collection *collection,
                         struct bytes entry, struct element *out);
/* A miss leaves the cursor where the name belongs. */
bool sorted_index_locate(const struct collection *collection, struct bytes name,
                         struct tree_cursor *cursor, struct element *out);
/* Index an element that is about to be inserted at `place` among the elements.
 * `cursor` is from sorted_index_locate(). */
void sorted_index_put(struct collection *collection, struct tree_cursor *cursor,
                      const struct tree_key *key, bool is_new,
                      const struct tree_cursor *place);

#endif
