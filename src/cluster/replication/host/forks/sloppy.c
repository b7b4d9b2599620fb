#include "cluster/replication/host/forks/sloppy.h"

#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/forks/check.h"
#include "cluster/replication/host/forks/forks.h"
#include "cluster/replication/host/forks/hint_log.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/repair/changes.h"
#include "storage/store/eviction/policy.h"
#include "storage/types/change_set.h"

enum { FULL_MS = 1000, RETURNING_MS = 2000 };

bool
sloppy_is_returning(const struct sets *sets)
{
    return directory_is_isolated(sets) ||
           sets->time.now_ms < sets->sloppy.returned_ms + RETURNING_MS;
}

/* The set may have changed since the last turn. */
bool
sloppy_location_find(struct sets *sets, uint64_t set,
                     struct sloppy_location *location)
{
    const struct set_view *view = generation_view(&sets->present, set);
    struct local_set *local = view != NULL ? view->local : NULL;
    struct rset_outage outage;

    if (local == NULL && view != NULL && view->interim.term != 0) {
        *location = (struct sloppy_location){.sets = sets,
                                             .set = set,
                                             .has_old_keys =
                                                 view->interim.has_old_keys};
        return true;
    }
    if (local == NULL || local->acting_term == 0) return false;
    outage = rset_outage(local->log);
    *location = (struct sloppy_location){
        .sets = sets, .set = set, .local = local->is_blind ? NULL : local};
    if (outage.acting != local->self) return false;
    return rset_info(local->log).has_tenure
               ? outage.may_append && !local->is_blind
               : outage.has_keys != local->is_blind;
}

bool
sloppy_is_full(struct sets *sets, uint16_t node)
{
    int64_t full_ms = directory_peer(sets, node)->full_ms;

    return full_ms != 0 && sets->time.now_ms < full_ms + FULL_MS;
}

static struct store *
store_of(const struct sloppy_location *location)
{
    return location->local != NULL ? location->sets->config.store
                                   : location->sets->sloppy.hint_store.store;
}

struct store *
sloppy_begin_write(const struct sloppy_location *location, size_t bytes)
{
    struct sloppy *sloppy = &location->sets->sloppy;

    if (location->local != NULL) {
        forks_begin(location->local);
        location->sets->status.has_undelivered = true;
    } else if (forks_make_room(location->sets, bytes)) {
        sloppy->hints.store = sloppy->hint_store.store;
    } else {
        return NULL;
    }
    return store_of(location);
}

bool
sloppy_allow_eviction(struct sets *sets)
{
    struct local_set *local;
    bool has_forked = false;

    if (!policy_evicts_some(sets->config.store)) return false;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        struct rset_outage outage = rset_outage(local->log);

        if (local->acting_term == 0 || local->is_blind || outage.is_detached ||
            outage.acting != local->self || rset_info(local->log).has_tenure)
            continue;
        forks_begin(local);
        sets->status.has_undelivered = has_forked = true;
    }
    return has_forked;
}

bool
sloppy_has_hint(const struct sloppy_location *location, uint32_t slot,
                uint64_t hash)
{
    struct store *hints = location->sets->sloppy.hint_store.store;
    struct record record;
    bool is_found;

    if (hints == NULL) return false;
    store_lock(hints, slot);
    is_found = store_head_of(hints, slot, hash, 0, &record);
    store_unlock(hints, slot);
    return is_found;
}

/* Its ordered writes stay here, since only provisional cells are delivered. But
 * hints also deliver numbered ones, which may not have committed. */
bool
sloppy_copy_old_key(const struct sloppy_location *location, uint32_t slot,
                    uint64_t hash)
{
    struct sets *sets = location->sets;
    struct store *keys = sets->config.store;
    struct cells_message message = {0};
    struct buf cells = {0};
    struct record head;
    bool is_copied;

    store_lock(keys, slot);
    cell_export_floors(keys, slot, SINCE_EVER, &cells);
    is_copied =
        !(store_head_of(keys, slot, hash, 0, &head) && record_is_stub(&head)) &&
        !cell_is_withheld(keys, slot, hash) &&
        cell_export(keys, slot, hash, SINCE_EVER, &cells);
    store_unlock(keys, slot);
    message.cells = buf_bytes(&cells);
    is_copied = is_copied &&
                hint_store_fits(&sets->sloppy.hint_store, cells.used) &&
                hint_log_join(sets, &message, 0);
    buf_deinit(&cells);
    return is_copied;
}

/* The two stores share a node number, and so must share a clock. */
static void
pass_clock(struct store *from, struct store *to, uint32_t slot)
{
    struct stamp clock;

    store_lock(from, slot);
    clock = store_clock(from, slot);
    store_unlock(from, slot);
    store_lock(to, slot);
    store_learn(to, slot, clock);
    store_unlock(to, slot);
    store_note_stamp(to, clock);
}

void
sloppy_prepare_slot(const struct sloppy_location *location, uint32_t slot)
{
    struct store *keys = location->sets->config.store;

    store_lock(keys, slot);
    store_learn(keys, slot, location->sets->sloppy.since);
    store_unlock(keys, slot);
    if (location->local == NULL) pass_clock(keys, store_of(location), slot);
}

/* A stand-in can keep a change set only if it is unfenced. */
static bool
needs_base(const struct record *record)
{
    struct wire_reader reader = wire_reader(record->value);
    struct change_set set;

    return record->kind == RECORD_CHANGES &&
           !(change_set_read(&reader, &set) && set.mode == CHANGE_UNFENCED);
}

/* A numbered write's cells must all be taken now. Later, its keys may have
 * further writes that never commit. */
static bool
add_cells(const struct sloppy_location *location,
          const struct change_item *item, struct buf *cells)
{
    struct sets *sets = location->sets;
    struct store *store = store_of(location);
    uint32_t slot = item->key.slot;
    bool is_whole, is_added = true;

    if (location->local == NULL) {
        delivery_note(&sets->sloppy.hints, slot, 0);
        pass_clock(store, sets->config.store, slot);
    } else if (!location->is_ordered) {
        forks_note(sets, slot, 0);
    }
    if (!location->is_ordered)
        CHECK_RULES(forks_check_write(sets, location->local, slot));
    if (item->kind != ITEM_RECORD) return false;
    is_whole = location->is_ordered && needs_base(&item->record);
    if ((item->record.kind == RECORD_CHANGES && !is_whole) ||
        item->record.kind == RECORD_FLOOR) {
        cell_write(cells, item->record.stamp, &item->record);
    } else {
        store_lock(store, slot);
        is_added = (location->is_ordered ? cell_export_numbered : cell_export)(
            store, slot, item->key.hash,
            is_whole ? STAMP_NEVER : sets->sloppy.since, cells);
        store_unlock(store, slot);
    }
    return is_added;
}

struct shipment *
sloppy_ship(const struct sloppy_location *location,
            const struct copy_plan *plan, struct bytes changes)
{
    struct sets *sets = location->sets;
    struct sloppy *sloppy = &sets->sloppy;
    struct cells_message message = {.kind = CELLS_COPY,
                                    .copies = plan->copies,
                                    .id = ++sloppy->last_id,
                                    .set = location->set,
                                    .since = sloppy->since};
    struct wire_reader reader = wire_reader(changes);
    struct shipment *shipment = NULL;
    struct change_item item;
    struct buf cells = {0};
    bool is_complete = true;

    if (location->local != NULL) {
        struct rset_info info = rset_info(location->local->log);

        message.term =
            info.has_tenure ? info.tenure : location->local->acting_term;
    }
    if (!location->is_ordered)
        delivery_require(location->local != NULL ? &sloppy->keys
                                                 : &sloppy->hints,
                         plan->copies);
    (void)wire_u8(&reader); /* the entry's flags */
    while (!wire_is_done(&reader) &&
           changes_read(&reader, store_of(location), &item))
        is_complete &= add_cells(location, &item, &cells);
    message.cells = buf_bytes(&cells);
    if (location->local == NULL) hint_log_append(sets, &message);
    if (is_complete) {
        shipment =
            shipment_new(&sloppy->shipments, plan, &message, &cells,
                         location->is_ordered ? NULL : store_of(location));
        shipment->log_position = forks_log_position(sets);
        sets->status.provisional_writes++;
        sets->status.standin_writes += location->local == NULL;
    }
    buf_deinit(&cells);
    guard_note_due(sets);
    return shipment;
}

bool
sloppy_poll(struct sets *sets, struct shipment *shipment)
{
    bool is_done = shipment_advance(shipment, &sets->sloppy.keys_host.links,
                                    sets->time.now_ms) &&
                   forks_is_logged(sets, shipment->log_position) &&
                   !durable_is_saving(sets);

    if (is_done) CHECK_RULES(forks_check_shipped(sets, shipment));
    return is_done;
}

void
sloppy_end(struct sets *sets, struct shipment *shipment)
{
    shipment_free(&sets->sloppy.shipments, shipment);
}
