/*
 * freeze.h - lock all keys of a database, for a listing that shows one moment.
 *
 * A reader that locks one slot at a time could see both names of a renamed key,
 * or neither.
 */
#ifndef STORAGE_STORE_FREEZE_H
#define STORAGE_STORE_FREEZE_H

#include "storage/store/reclaim.h"

/* Lazily lock every slot that has keys of the database, and perhaps others.
 * List them in `locked`, and return their keys, apart from flushed ones. The
 * caller has no slot locked. */
uint64_t freeze_begin(struct store *store, uint32_t db,
                      struct slot_bitmap *locked);
/* Unlock the listed slots. */
void freeze_end(struct store *store, const struct slot_bitmap *locked);

#endif
