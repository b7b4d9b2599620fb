#include "replication/host/forks/flushed_cells.h"

#include "object/siblings.h"
#include "store/reclaim.h"

/* A provisional floor may stand for evictions from that slot alone. */
static struct stamp
last_flush(struct store *store, uint32_t first_slot, uint32_t db)
{
    struct stamp floor;

    store_lock_lazily(store, first_slot);
    floor = store_floor(store, first_slot, db);
    store_unlock(store, first_slot);
    return stamp_is_provisional(floor) ? STAMP_NEVER : floor;
}

bool
flushed_cells_include(struct store *store, uint32_t first_slot,
                      const struct cell *cell)
{
    const struct record *record = &cell->record;
    uint64_t flush, own;

    if (!record_is_of_key(record)) return false;
    flush = last_flush(store, first_slot, record->db).bits;
    if (flush == 0 || record->stamp.bits > flush ||
        record->expire_stamp.bits > flush ||
        siblings_newest(record->siblings).bits > flush)
        return false;
    store_lock(store, cell->key.slot);
    own = store_newest(store, &cell->key).bits;
    store_unlock(store, cell->key.slot);
    /* An older version shows that the flush failed before it reached the key.
     */
    return own == 0 || own > flush;
}
