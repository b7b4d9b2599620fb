/*
 * overwrite.h - make keys and slots equal to another copy's, without merging.
 *
 * Stamps decide nothing here: an older version replaces a newer one. The store
 * must be in a ring, and the slot locked.
 */
#ifndef STORAGE_STORE_OVERWRITE_H
#define STORAGE_STORE_OVERWRITE_H

#include "storage/store/replicate.h"

/* Apply a VALUE or TOMBSTONE to any version, and CHANGES or an EXPIRY only to
 * their base version. A stub never replaces its own value. Return false for
 * another base, a header, a malformed collection or lack of memory. */
WARN_UNUSED bool overwrite_key(struct store *store, const struct store_key *key,
                               const struct record *record, int64_t wall_ms);
/* The caller still releases the collection. Return false without memory. */
WARN_UNUSED bool overwrite_collection(struct store *store,
                                      const struct store_key *key,
                                      struct collection *collection);
/* One version of a key. */
struct copy_source {
    uint32_t slot;
    uint64_t hash, version;
};
/* Give the key an image's header and the source's elements, in constant time.
 * Both slots must be locked. Return false if the source has another version. */
WARN_UNUSED bool overwrite_copy(struct store *store,
                                const struct store_key *key,
                                const struct copy_source *source,
                                struct bytes header);
/* Export an entry for overwrite_key(): whole, and even if it has expired.
 * Return false if there is none, or its value cannot be loaded from disk.
 * It frees the slot's decoded copies, which earlier records may borrow. */
bool overwrite_export(struct store *store, uint32_t slot, uint64_t hash,
                      struct record *record);
/* Remove the entry, if any, without leaving a tombstone. */
void overwrite_remove(struct store *store, uint32_t slot, uint64_t hash);
/* The store tells its observer nothing of expiry and purging. Call the first of
 * these before such a drop, and the second for the tombstone that it may leave.
 */
void overwrite_log_removal(struct store *store, uint32_t slot, uint64_t hash);
void overwrite_log_remains(struct store *store, uint32_t slot, uint64_t hash);

/* A slot's stamps: one floor for each low database, and then its horizons. */
enum {
    SLOT_STAMP_REPAIRED = STORE_LOW_DBS,
    SLOT_STAMP_FORGOTTEN,
    SLOT_STAMP_EVICTED,
    SLOT_STAMP_PURGED,
    SLOT_STAMP_SHED,
    SLOT_STAMPS,
};

struct slot_stamps {
    struct stamp all[SLOT_STAMPS];
    struct bytes high_floors; /* borrowed; see floors.h */
};

struct slot_stamps store_slot_stamps(const struct store *store, uint32_t slot);
/* Stamps may fall. A floor that rises removes the keys below it. The stamps
 * must not be borrowed from this slot. */
void overwrite_slot_stamps(struct store *store, uint32_t slot,
                           const struct slot_stamps *stamps);
/* Remove the floor of one database. */
void overwrite_drop_floor(struct store *store, uint32_t slot, uint32_t db);

/* An expired collection or empty string and its tombstone count the same in
 * store_digest(). This digest of the slot's tombstones tells them apart. */
uint64_t store_tombstone_digest(const struct store *store, uint32_t slot);

#endif
