/*
 * walker.h - turn a collection into items, whole or a piece at a time.
 */
#ifndef STORAGE_RDB_WALKER_H
#define STORAGE_RDB_WALKER_H

#include "storage/rdb/item.h"

/*
 * Visit KEY, the part of the value from *cursor on, and KEY_END. Stop after
 * about `budget` bytes, and advance the cursor. It is 0-0 at the start and
 * after the last piece, which for a stream also has all groups. Returns false
 * if the visitor did, or without memory.
 *
 * An element that exists throughout is visited exactly once, as long as
 * rdb_walk_epoch() stays the same.
 */
bool rdb_walk(const struct collection *collection, struct stream_id *cursor,
              uint64_t budget, rdb_visitor *visit, void *context);
uint64_t rdb_walk_epoch(const struct collection *collection);

#endif
