/*
 * provisional.h - export the provisional writes of a key, and join them.
 *
 * Ordered writes must not travel with them, because a copy may have some that
 * lost an election. A list of cells is encoded as:
 *
 *     { u64 stamp of the oldest write in it | record (object/record.h) } ...
 *
 * The store must be in a ring, and the slot locked.
 */
#ifndef STORAGE_STORE_MERGE_PROVISIONAL_H
#define STORAGE_STORE_MERGE_PROVISIONAL_H

#include "storage/store/replicate.h"

/* As `since`: every write counts as provisional. For the join of an upgrade. */
#define SINCE_EVER ((struct stamp){UINT64_MAX})

struct cell {
    struct stamp oldest;
    struct record record; /* a floor, or of a key */
    struct store_key key; /* of a floor, only the slot */
};

/* Add what provisional writes after `since` have made of the key, if anything.
 * Return false if its value cannot be loaded. */
WARN_UNUSED bool cell_export(struct store *store, uint32_t slot, uint64_t hash,
                             struct stamp since, struct buf *out);
/* The same with numbered writes. They must commit before the cells leave. */
WARN_UNUSED bool cell_export_numbered(struct store *store, uint32_t slot,
                                      uint64_t hash, struct stamp since,
                                      struct buf *out);
/* From now on, cell_export() treats this store's numbered writes after the
 * stamp as ordered ones. STAMP_NEVER ends that. Unlocked. */
void cell_withhold_numbered(struct store *store, struct stamp after);
/* Return true if the two exports differ, or the value cannot be loaded. */
bool cell_is_withheld(struct store *store, uint32_t slot, uint64_t hash);
void cell_export_floors(const struct store *store, uint32_t slot,
                        struct stamp since, struct buf *out);
void cell_write(struct buf *out, struct stamp oldest,
                const struct record *record);
/* Borrows from the reader. Return false if it is malformed. */
WARN_UNUSED bool cell_read(struct wire_reader *reader,
                           const struct store *store, struct cell *out);
struct stamp cell_newest(const struct cell *cell);

/* Merge a cell whose sender had nothing undelivered up to `since`. It is
 * ignored if its key is absent and may have been evicted or purged later.
 * Return false if a change set lacks its base, or memory runs out. */
WARN_UNUSED bool cell_join(struct store *store, const struct cell *cell,
                           struct stamp since, int64_t wall_ms);
/* The same at a primary. If the cell may be older than a write whose trace was
 * shed, its key is evicted where the policy allows that. Otherwise the cell is
 * kept. shed_stats() counts both. */
WARN_UNUSED bool cell_join_at_primary(struct store *store,
                                      const struct cell *cell,
                                      struct stamp since, int64_t wall_ms);
/* Call it when that has failed. Return true, and count a conflict, if the cell
 * is to be dropped, because it is not later than `through`. */
bool cell_give_up(struct store *store, const struct cell *cell,
                  struct stamp since, struct stamp through);

/* Housekeeping for a store from store_new_like(): follow the original's pinned
 * databases and conflict policy, and free deleted collections. Unlocked. */
void store_follow_settings(struct store *like, const struct store *store);

#endif
