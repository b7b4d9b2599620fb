#include "cluster/replication/host/transactions.h"

#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/local_set.h"

bool
transactions_are_draining(const struct local_set *local)
{
    return generation_view(&local->sets->present, local->set->id) == NULL;
}

static bool
has_members(const struct sets *sets, const struct ring_set *set)
{
    for (uint32_t i = 0; i < set->member_count; i++) {
        uint32_t node = set->members[i];

        if (!(sets->removed[node / 64] >> node % 64 & 1)) return true;
    }
    return false;
}

bool
transactions_have_ended(const struct sets *sets, uint64_t id)
{
    const struct ring_set *set = ring_sets_find(sets->present.table, id);
    const struct set_view *view = generation_view(&sets->before, id);

    if (set != NULL) return !has_members(sets, set);
    if (view == NULL) return ring_set_epoch(id) < sets->status.epoch;
    return sets->present.views[view->kin].established_ms != 0 ||
           !has_members(sets, ring_sets_find(sets->before.table, id));
}

void
transactions_settle(struct sets *sets, uint64_t id, uint64_t transaction)
{
    const struct set_view *view = sets_view(sets, id);
    struct ledger_record *record = NULL;

    if (view != NULL && view->local != NULL)
        record = ledger_find(&view->local->ledger, transaction);
    if (record == NULL || (record->note.kind != LEDGER_OUTCOME &&
                           record->note.kind != LEDGER_ORDER))
        return;
    ledger_settle(&view->local->ledger, record);
    if (transactions_are_draining(view->local)) guard_note_due(sets);
}

void
transactions_forget(struct local_set *local)
{
    const struct bytes nothing = bytes_of(NULL, 0);
    struct buf notes = {0};

    ledger_write_removals(&local->ledger, &notes);
    if (notes.used == 0) return;
    durable_begin(local->sets);
    (void)local_set_append_notes(local, NULL, nothing, nothing,
                                 buf_bytes(&notes));
    buf_deinit(&notes);
}
