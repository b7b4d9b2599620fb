/*
 * flush.h - remove many keys of a locked slot, and maintain its floors.
 */
#ifndef STORE_FLUSH_H
#define STORE_FLUSH_H

#include "store/state.h"

/* Return true to remove the object. */
typedef bool flush_filter(const void *context, const struct object *object);

/* Remove entries without leaving tombstones or telling the observer. A negative
 * `db` means all databases, here and below. */
void flush_matching(struct store *store, struct slot *slot, flush_filter *goes,
                    const void *context, int64_t wall_ms);
void flush_entries(struct store *store, struct slot *slot, int32_t db,
                   int64_t wall_ms);
/* Leave the removal to reclaim.h. */
void flush_mark(struct store *store, uint32_t slot, int32_t db);

static inline uint16_t
flush_db_bits(int32_t db)
{
    return (uint16_t)(db < 0 ? UINT16_MAX : 1 << db);
}

/* Raise the floor and remove every cell at or below it. Requires a ring. */
void flush_raise_floors(struct store *store, uint32_t slot_at, int32_t db,
                        struct stamp stamp, int64_t wall_ms);
/* Reset the floors, evicted-through and forgotten-through. */
void flush_reset_floors(struct store *store, uint32_t slot_at);
/* A floor's contribution to its slot's digest. */
uint64_t flush_floor_digest(uint32_t db, struct stamp floor);

#endif
