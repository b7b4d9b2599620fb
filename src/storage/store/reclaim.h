/*
 * reclaim.h - flush keys at once, and free them later.
 *
 * A flush only marks databases in a slot. store_lock() removes the marked
 * entries before it returns, so no holder of the lock sees one. If the slot has
 * no others, it just detaches the tables (detached.h). Those, and the slots
 * that nobody locks, are reclaimed in the background.
 */
#ifndef STORAGE_STORE_RECLAIM_H
#define STORAGE_STORE_RECLAIM_H

#include "ring/slot.h"
#include "storage/store/store.h"

enum { RECLAIM_STEP_ENTRIES = 250 }; /* freed between two turns */

struct slot_bitmap {
    uint64_t words[SLOT_COUNT / 64];
};

/* Lock a slot but leave its flushed entries. The caller must not use its
 * entries, counts or digests before store_reclaim_slot(). */
void store_lock_lazily(struct store *store, uint32_t slot);
void store_reclaim_slot(struct store *store, uint32_t slot);

/* As store_flush() with all slots locked, but detached tables are freed later.
 */
void store_flush_async(struct store *store, int32_t db, int64_t wall_ms);
/* As store_flush(), but only mark the slots. All slots must be locked. */
void store_flush_lazily(struct store *store, int32_t db, int64_t wall_ms);
/* The same in two steps, which lock only the slots that the flush changes. The
 * first lists them in `slots`, and returns their number. The caller unlocks
 * them after the second. */
uint32_t store_begin_flush(struct store *store, int32_t db, uint16_t *slots);
void store_finish_flush(struct store *store, int32_t db, const uint16_t *slots,
                        uint32_t count, int64_t wall_ms);
/* As store_raise_floor(), but free nothing if the stamp is the slot's newest.
 * store_count() includes the keys until they are removed. */
void store_raise_floor_lazily(struct store *store, uint32_t slot, uint32_t db,
                              struct stamp stamp, int64_t wall_ms);

/* ---- unlocked ---- */

/* Return true if the slot may have entries of this database. */
bool store_is_occupied(const struct store *store, uint32_t slot, uint32_t db);
/* Add all such slots; for any database if db < 0. Return true if one is new. */
bool store_add_occupied(const struct store *store, int32_t db,
                        struct slot_bitmap *slots);
/* Return true until all flushed entries are freed. Their memory and their bytes
 * on disk count as used meanwhile, and are no reason to evict. */
bool store_is_reclaiming(const struct store *store);
/* Return true for the first part of that, in which locking a slot can be slow.
 */
bool store_has_marked_slots(const struct store *store);
/* Return true if the slot has only flushed entries of this database. */
bool store_is_flushed(const struct store *store, uint32_t slot, uint32_t db);
/* Reclaim some hundred entries from slot *at on, and advance *at. Return true
 * once none is left there. */
bool store_reclaim_from(struct store *store, uint32_t *at);
/* As store_visit_slot(), but charge the freed entries to *budget, and fail if
 * it does not cover them. The next visit continues from there. */
WARN_UNUSED bool store_visit_within(struct store *store, uint32_t slot,
                                    uint32_t *budget);
/* As store_visit_slot() and store_try_lock(), but flushed keys stay. */
WARN_UNUSED bool store_visit_lazily(struct store *store, uint32_t slot);
WARN_UNUSED bool store_try_lock_lazily(struct store *store, uint32_t slot);
bool store_is_locked(const struct store *store, uint32_t slot); /* a hint */
/* The same from where the last call stopped. Return false if there was nothing
 * to reclaim. */
bool store_reclaim(struct store *store);

#endif
