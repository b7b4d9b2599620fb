/*
 * databases.h - which databases a slot has, and how many keys of each.
 *
 * A database's arrays are allocated with its first entry. A database occupies a
 * slot from its first entry there until a flush has been reclaimed. The slot
 * must be locked, except to read an atomic.
 */
#ifndef STORAGE_STORE_DATABASES_H
#define STORAGE_STORE_DATABASES_H

#include "storage/store/state.h"

struct slot_dbs {
    _Atomic bool has_flushed;
    uint16_t reclaimed; /* the tables before this one have no flushed entry */
    struct detached *_Atomic detached; /* detached.h; an owned list */
};

/* One slot's bitmaps for a group of STORE_LOW_DBS consecutive databases. */
struct db_marks {
    _Atomic uint16_t flushed; /* its entries wait for reclaim.h */
    uint16_t uncounted;       /* and are no longer in `keys` and `expires` */
};

static inline uint16_t
databases_bit(uint32_t db)
{
    return (uint16_t)(1 << db % STORE_LOW_DBS);
}

/* Return NULL if the database is high, and its group has never had an entry. */
static inline struct db_marks *
databases_marks(const struct store *store, uint32_t slot, uint32_t db)
{
    struct db_marks *marks = store->db_marks[db / STORE_LOW_DBS];

    return marks != NULL ? &marks[slot] : NULL;
}

/* `which` is a database, STORE_ALL_HIGH_DBS, or negative for all. */
static inline bool
databases_include(int32_t which, uint32_t db)
{
    return which < 0 || (uint32_t)which == db ||
           (which == STORE_ALL_HIGH_DBS && db >= STORE_LOW_DBS);
}

void databases_init(struct store *store);
void databases_deinit(struct store *store);
void databases_occupy(struct store *store, uint32_t slot, uint32_t db);
/* Return false if the slot certainly has no entry of these databases. */
bool databases_may_be_in(const struct store *store, uint32_t slot,
                         int32_t which);
bool databases_is_uncounted(const struct store *store, uint32_t slot,
                            uint32_t db);
/* Mark databases as flushed, and leave their entries to reclaim.h. */
void databases_mark(struct store *store, uint32_t slot, int32_t which,
                    bool is_uncounted);
/* The slot's marked entries have been freed. */
void databases_unmark(struct store *store, uint32_t slot);

static inline bool
databases_occupies(const struct store *store, uint32_t slot, uint32_t db)
{
    const _Atomic uint64_t *words = store->db_slots[db];

    return words != NULL && (words[slot / 64] >> slot % 64 & 1);
}

/* Call for each new entry, before it is counted. */
static inline void
databases_note_entry(struct store *store, uint32_t slot, uint32_t db)
{
    if (UNLIKELY(!databases_occupies(store, slot, db)))
        databases_occupy(store, slot, db);
}

static inline void
databases_count_key(struct store *store, uint32_t slot, uint32_t db,
                    int32_t delta)
{
    _Atomic uint32_t *keys = &store->db_keys[db][slot];

    atomic_store_explicit(keys,
                          atomic_load_explicit(keys, memory_order_relaxed) +
                              (uint32_t)delta,
                          memory_order_relaxed);
}

#endif
