#include "cluster/replication/host/check.h"

#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/read_leases.h"
#include "cluster/replication/repair/changes.h"

static bool
is_present(const struct local_set *local)
{
    return generation_view(&local->sets->present, local->set->id) != NULL;
}

static const struct generation *
generation_of(const struct local_set *local)
{
    return is_present(local) ? &local->sets->present : &local->sets->before;
}

/* ---- Generations ---- */

void
host_check_start(const struct local_set *local, const struct local_start *start)
{
    bool claims_no_loss =
        start->how == RSET_INTACT || start->how == RSET_UNFILLED;

    ASSERT_RULE(4, !claims_no_loss || start->is_recovered ||
                       !generation_of(local)->may_have_run);
}

void
host_check_seal(const struct local_set *local)
{
    ASSERT_RULE(2, local->ledger.by_id.count == 0);
}

void
host_check_inherit(const struct local_set *predecessor)
{
    struct rset_info info = rset_info(predecessor->log);

    ASSERT_RULE(2, info.is_whole);
    ASSERT_RULE(2, info.seal.index != 0 && info.commit >= info.seal.index);
}

static bool
has_running_successor(const struct local_set *local)
{
    const struct generation *present = &local->sets->present;
    uint32_t from = ring_set_index(local->set->id);

    for (uint32_t i = 0; !is_present(local) && i < present->own_count; i++) {
        uint32_t to = present->own[i];

        if (present->views[to].local != NULL &&
            (present->views[to].kin == from ||
             local->sets->before.views[from].kin == to))
            return true;
    }
    return false;
}

/* ---- Entries ---- */

/* `items` are those of the entry that follows the copy's position. */
static void
check_slots(const struct local_set *local, struct bytes items)
{
    const struct sets *sets = local->sets;
    struct wire_reader reader = wire_reader(items);
    struct change_item item;

    while (!wire_is_done(&reader) &&
           changes_read(&reader, sets->config.store, &item)) {
        uint32_t slot = item.key.slot;

        ASSERT_RULE(1, ring_sets_of_slot(generation_of(local)->table, slot) ==
                           local->set);
        ASSERT_RULE(7, sets->leases.last_entries[slot] >
                           rset_last_index(local->log));
    }
}

/* Entries with flags raise a horizon or drop keys. */
static bool
has_only_items(struct bytes changes)
{
    return changes.size > 1 && changes.data[0] == 0;
}

void
host_check_append(const struct local_set *local, bool is_request,
                  struct bytes changes)
{
    struct rset_info info = rset_info(local->log);

    if (has_only_items(changes))
        check_slots(local, bytes_of(changes.data + 1, changes.size - 1));
    if (!is_request) return;
    ASSERT_RULE(1, !has_running_successor(local));
    ASSERT_RULE(3, info.commit != 0 && info.commit != local->base_index);
}

void
host_check_applied(const struct local_set *local, struct bytes changes)
{
    ASSERT_RULE(1, !has_running_successor(local));
    if (has_only_items(changes) && !rset_is_repairing(local->log))
        check_slots(local, bytes_of(changes.data + 1, changes.size - 1));
}

void
host_check_dropped(const struct local_set *local, uint32_t slot)
{
    ASSERT_RULE(8, local != NULL && (rset_own_tenure(local->log) != 0 ||
                                     rset_outage(local->log).is_detached));
    ASSERT_RULE(8, local->sets->ledgers.locks[slot] == 0);
}

void
host_check_horizon(const struct local_set *local, struct stamp horizon)
{
    if (rset_is_established(local->log) && rset_may_append(local->log))
        ASSERT_RULE(9, horizon.bits <= local->sets->sloppy.limits.horizon.bits);
}

/* ---- The commit log ---- */

void
host_check_saved(const struct local_set *local)
{
    ASSERT_RULE(5, local->stored == NULL || durable_is_saving(local->sets));
}

void
host_check_send(const struct sets *sets)
{
    ASSERT_RULE(5, !durable_is_saving(sets));
}

void
host_check_barrier_ends(const struct sets *sets)
{
    const struct durable *durable = sets->durable;

    ASSERT_RULE(5, log_synced(durable->log) >= durable->barrier);
}

void
host_check_counts_unsynced(const struct sets *sets)
{
    ASSERT_RULE(6, !sets->durable->is_strict || sets->durable->is_waived);
}

/* ---- Leases ---- */

void
host_check_published(const struct local_set *local)
{
    const struct shown_lease *shown =
        read_leases_of(local->sets, local->set->id);
    struct rset_lease lease = rset_lease(local->log);

    if (shown->id != local->set->id || !(shown->serial & 1)) return;
    ASSERT_RULE(7, shown->until_ms <= lease.until_ms);
    ASSERT_RULE(7, shown->commit <= lease.commit);
    ASSERT_RULE(7, lease.commit >= lease.floor && !local->is_damaged);
    ASSERT_RULE(5, !durable_is_saving(local->sets));
}
