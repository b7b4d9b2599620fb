#include "store/databases.h"

#include "base/memory.h"
#include "store/reclaim.h"

void
databases_init(struct store *store)
{
    store->dbs = mem_must_zero(store->slot_count * sizeof(struct slot_dbs));
    store->db_marks[0] =
        mem_must_zero(store->slot_count * sizeof(struct db_marks));
    store->db_end = 1;
}

void
databases_deinit(struct store *store)
{
    mem_free(store->dbs);
    for (uint32_t i = 0; i < ARRAY_LEN(store->db_marks); i++)
        mem_free(store->db_marks[i]);
    for (uint32_t i = 0; i < STORE_DBS; i++)
        mem_free(store->db_keys[i]);
}

/* `db_keys` is set last, because other threads test it without the lock. */
static NOINLINE void
add_database(struct store *store, uint32_t db)
{
    lock_take(&store->db_lock);
    if (db >= store->db_end) store->db_end = db + 1;
    if (store->db_marks[db / STORE_LOW_DBS] == NULL)
        store->db_marks[db / STORE_LOW_DBS] =
            mem_must_zero(store->slot_count * sizeof(struct db_marks));
    if (store->db_keys[db] == NULL)
        store->db_keys[db] =
            mem_must_zero(store->slot_count * sizeof(uint32_t));
    lock_drop(&store->db_lock);
}

void
databases_note_entry(struct store *store, uint32_t slot, uint32_t db)
{
    if (UNLIKELY(store->db_keys[db] == NULL)) add_database(store, db);
    store->db_marks[db / STORE_LOW_DBS][slot].used |= databases_bit(db);
}

uint32_t
store_db_end(const struct store *store)
{
    return store->db_end;
}

bool
databases_may_be_in(const struct store *store, uint32_t slot, int32_t which)
{
    const struct db_marks *marks;

    if (store->slots[slot].used == 0) return false;
    if (which <= 0 || which == STORE_ALL_HIGH_DBS) return true;
    marks = databases_marks(store, slot, (uint32_t)which);
    return marks != NULL && (marks->used & databases_bit((uint32_t)which));
}

/* ---- flushed databases ---- */

bool
store_is_flushed(const struct store *store, uint32_t slot, uint32_t db)
{
    const struct db_marks *marks = databases_marks(store, slot, db);

    return marks != NULL && (marks->flushed & databases_bit(db));
}

bool
databases_is_uncounted(const struct store *store, uint32_t slot, uint32_t db)
{
    const struct db_marks *marks = databases_marks(store, slot, db);

    return marks != NULL && (marks->uncounted & databases_bit(db));
}

void
databases_mark(struct store *store, uint32_t slot, int32_t which,
               bool is_uncounted)
{
    bool is_one = which >= 0 && which < STORE_DBS;
    uint16_t bits = is_one ? databases_bit((uint32_t)which) : UINT16_MAX;
    uint32_t end = store->db_end;

    for (uint32_t db = is_one ? (uint32_t)which : 0; db < end;
         db += STORE_LOW_DBS) {
        struct db_marks *marks = databases_marks(store, slot, db);

        if (marks == NULL || !databases_include(which, db)) continue;
        marks->flushed |= bits;
        if (is_uncounted) marks->uncounted |= bits;
    }
    store->dbs[slot].reclaimed = 0;
    if (!atomic_exchange(&store->dbs[slot].has_flushed, true))
        store->flushed_count++;
}

void
databases_unmark(struct store *store, uint32_t slot)
{
    for (uint32_t db = 0; db < store->db_end; db += STORE_LOW_DBS) {
        struct db_marks *marks = databases_marks(store, slot, db);

        if (marks == NULL || marks->flushed == 0) continue;
        marks->used &= (uint16_t)~marks->flushed;
        marks->uncounted = 0;
        marks->flushed = 0;
    }
    store->dbs[slot].has_flushed = false;
    store->flushed_count--;
}
