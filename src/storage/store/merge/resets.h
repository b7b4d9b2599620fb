/*
 * resets.h - keep an older SET, DEL or flush from ending later increments.
 *
 * A merge drops each share of a counter that was born before the new base, even
 * if it has grown since (version/counter.h). A share cannot be divided. So
 * before a primary joins such a reset, it moves the counter above it, and the
 * reset loses as any older write does. That counts as a conflict.
 *
 * The slot must be locked. Both functions return false if memory runs out.
 */
#ifndef STORAGE_STORE_MERGE_RESETS_H
#define STORAGE_STORE_MERGE_RESETS_H

#include "storage/store/merge/provisional.h"

/* Before the cell of a key is joined. */
WARN_UNUSED bool resets_spare_key(struct store *store, const struct cell *cell,
                                  int64_t wall_ms);
/* Before a flush's floor is joined. Add the hashes of the keys that have
 * changed to `changed`. */
WARN_UNUSED bool resets_spare_slot(struct store *store,
                                   const struct record *floor, int64_t wall_ms,
                                   struct buf *changed);

#endif
