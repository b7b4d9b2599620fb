#include "cluster/replication/host/forks/locked_cells.h"

#include "storage/persist/journal.h"
#include "storage/store/entry_copy.h"
#include "storage/store/overwrite.h"
#include "storage/txn/branch_format.h"

/* A slot's hints are sent again together. If those that have been joined were
 * refused too, a slot that always has some lock would never be done. */
static bool
brings_nothing(const struct sets *sets, const struct cell *cell,
               struct stamp since)
{
    struct store *store = sets->config.store;
    uint32_t slot = cell->key.slot;
    struct entry_copy copy = {0};
    bool is_same = false;

    store_lock(store, slot);
    if (entry_copy_make(&copy, store, &cell->key, COPY_TO_RESTORE)) {
        uint64_t digest = store_digest(store, slot);
        uint64_t tombstones = store_tombstone_digest(store, slot);

        journal_mute(store, slot, true);
        is_same = cell_join(store, cell, since, sets->time.wall_ms) &&
                  digest == store_digest(store, slot) &&
                  tombstones == store_tombstone_digest(store, slot);
        entry_copy_put(&copy, store, &cell->key);
        journal_mute(store, slot, false);
    }
    store_unlock(store, slot);
    entry_copy_deinit(&copy);
    return is_same;
}

/* A piece stamps its writes from its time on, and they must meet the key as it
 * was then. */
static bool
is_in_way(const struct local_set *local, const struct cell *cell,
          struct stamp since)
{
    const struct ledger_record *holder =
        ledger_holder(&local->ledger, cell->key.hash);
    struct branch_head head;

    if (cell->record.kind == RECORD_FLOOR) return false;
    if (holder == NULL)
        return ledger_next_hold(&local->ledger, cell->key.hash, NULL) != NULL &&
               !brings_nothing(local->sets, cell, since);
    return branch_read_head(holder->note.head, &head) &&
           !head.limits.has_old_rules &&
           (cell->record.stamp.bits > head.fence ||
            !brings_nothing(local->sets, cell, since));
}

bool
locked_cells_refuse(struct local_set *local, const struct cell *cell,
                    struct stamp since)
{
    struct sets *sets = local->sets;

    if (!is_in_way(local, cell, since)) return false;
    sets->ledgers.claims[cell->key.hash % LEDGER_CLAIMS] =
        (struct ledger_claim){cell->key.hash,
                              sets->time.now_ms + 2L * LOCKED_CELLS_RETRY_MS};
    return true;
}
