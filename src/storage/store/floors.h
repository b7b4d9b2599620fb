/*
 * floors.h - the stamp of each database's last flush in a slot of a ring.
 *
 * The floors of high databases are a list, which is also a bus format:
 *
 *     { u8 database | u64 stamp }     ascending by database
 *
 * Database 0 stands for STORE_ALL_HIGH_DBS there, so that FLUSHALL needs one
 * floor instead of 240. The others are listed only while they are above it.
 *
 * The slot must be locked. Nothing here removes an entry or tells the observer.
 */
#ifndef STORAGE_STORE_FLOORS_H
#define STORAGE_STORE_FLOORS_H

#include "storage/store/state.h"

struct floors {
    uint32_t last;       /* its floor applies to the low databases above too */
    uint32_t high_bytes; /* of the list, which follows of[last] */
    struct stamp of[];
};

struct db_floor {
    uint32_t db; /* may be STORE_ALL_HIGH_DBS */
    struct stamp stamp;
};

/* Return the list. It is valid until the slot's floors change. */
struct bytes floors_high(const struct store *store, uint32_t slot);
bool floors_high_ok(struct bytes list);
/* Return the floor that applies to a high database. */
struct stamp floors_high_find(struct bytes list, uint32_t db);
/* Take the first floor off the list. Return false if it is empty. */
bool floors_high_next(struct bytes *list, struct db_floor *out);
/* Write a list in which only this database has lost its floor. */
void floors_high_write_without(struct bytes list, uint32_t db, struct buf *out);

/* Return STAMP_NEVER if there is none. */
static inline struct stamp
slot_floor(const struct store *store, uint32_t slot, uint32_t db)
{
    const struct floors *floors =
        store->ring != NULL ? store->ring->slots[slot].floors : NULL;

    if (floors == NULL) return STAMP_NEVER;
    if (UNLIKELY(db >= STORE_LOW_DBS))
        return floors_high_find(floors_high(store, slot), db);
    return floors->of[db < floors->last ? db : floors->last];
}

enum { FLOORS_MAX = STORE_DBS + 1 };

/* List the floors that the slot has, and return their number. */
uint32_t floors_list(const struct store *store, uint32_t slot,
                     struct db_floor out[FLOORS_MAX]);
/* Return their contribution to the slot's digest. */
uint64_t floors_digest(const struct store *store, uint32_t slot);
/* A negative `db` means all low databases. Return false if no floor rose. */
bool floors_raise(struct store *store, uint32_t slot, int32_t db,
                  struct stamp stamp);
void floors_clear(struct store *store, uint32_t slot);

#endif
