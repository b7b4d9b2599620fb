/*
 * moving.h - keys whose slot changes with the co-location rules.
 *
 * An entry is *leaving* if it is in its key's slot, and the next rules give the
 * key another. It is a *stray* if it is not in its key's slot: a copy that was
 * made for a move, or left behind by one. Clients never see a stray.
 *
 * During a change, the store knows which slots may have either. A survey finds
 * the entries that exist, and every new entry is checked.
 */
#ifndef STORAGE_STORE_MOVING_H
#define STORAGE_STORE_MOVING_H

#include "ring/placement.h"
#include "storage/store/store.h"

/* Borrows the placement. The previous one is in use until every thread has
 * finished its command. Unlocked. */
void store_set_placement(struct store *store,
                         const struct placement *placement);
/* Return NULL if the ring has never changed its rules. Needs no lock. */
const struct placement *store_placement(const struct store *store);

/* These need no lock either. */

/* Return true if a command must not use the key now: it is being moved, or its
 * slot was computed under earlier rules. */
bool store_key_is_leaving(const struct store *store,
                          const struct store_key *key);
bool store_is_switching(const struct store *store);
/* Return how often keys have changed their slots. */
uint32_t store_switches(const struct store *store);
bool store_is_stray(const struct store *store, uint32_t slot, uint32_t db,
                    struct bytes name);
/* Return false if the slot has neither strays nor leaving entries. */
bool store_may_have_movers(const struct store *store, uint32_t slot);

/* What a survey has counted of the leaving keys. */
struct survey {
    uint32_t slot; /* where it goes on */
    uint64_t hash;
    uint64_t keys, bytes, largest;
    struct key_anchor largest_key;
    bool has_strays;
    bool has_no_strays; /* set by a caller that knows it, to save work */
};

/* Look at about `budget` entries. Return true after the last slot. Start with
 * zeroed memory for each change. Unlocked. */
bool store_survey(struct store *store, struct survey *survey, uint32_t budget);

/* A live key that stands for `keys` keys of `bytes` in all. */
struct key_sample {
    struct bytes name;
    uint32_t db;
    uint64_t keys, bytes;
    bool is_string, has_expiry;
};

/* Visit the keys of one of the slot's tables. The slot must be locked. */
void store_sample_slot(struct store *store, uint32_t slot,
                       void (*visit)(void *context,
                                     const struct key_sample *sample),
                       void *context);
/* Return a database's strays, without tombstones. The slot must be locked. */
uint32_t store_count_strays(struct store *store, uint32_t slot, uint32_t db);

enum movers { MOVERS_LEAVING, MOVERS_STRAY };

/* Replace `hashes` by those of the movers from *from to the end of its table,
 * in ascending order. Advance *from, to 0 at the end of the slot. Return the
 * number of entries seen. The slot must be locked. */
uint32_t store_list_movers(struct store *store, uint32_t slot, uint64_t *from,
                           enum movers which, struct buf *hashes);

/* A SCAN cursor names the rules that it was made under. After a switch it
 * starts again, because keys may have moved behind it.
 *
 * Slices do not restart it. Instead, a scan that ends between two slices makes
 * a second pass. A key moves in only one slice, so it rests for a whole pass.
 * `previous` is the cursor of the step that has reached `position`. */
uint64_t store_scan_cursor(const struct store *store, uint64_t previous,
                           uint64_t position);
uint64_t store_scan_position(const struct store *store, uint64_t cursor);

#endif
