/*
 * flush.h - remove many keys of a locked slot, and maintain its floors.
 */
#ifndef STORAGE_STORE_FLUSH_H
#define STORAGE_STORE_FLUSH_H

#include "storage/store/state.h"

/* Return true to remove the object. */
typedef bool flush_filter(const void *context, const struct object *object);

/* Remove entries without leaving tombstones or telling the observer. A negative
 * `db` means all databases. */
void flush_matching(struct store *store, struct slot *slot, flush_filter *goes,
                    const void *context, int64_t wall_ms);
void flush_entries(struct store *store, struct slot *slot, int32_t db,
                   int64_t wall_ms);

/* Raise the floor and remove every cell at or below it. Requires a ring. `db`
 * is as for floors_raise(). */
void flush_raise_floors(struct store *store, uint32_t slot_at, int32_t db,
                        struct stamp stamp, int64_t wall_ms);
/* Reset the floors, evicted-through and forgotten-through. */
void flush_reset_floors(struct store *store, uint32_t slot_at);

#endif
