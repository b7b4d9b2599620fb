/*
 * A lease saves two messages for each read. At a follower it costs one for each
 * entry, and makes writes wait for this node. So a follower asks only while it
 * saves more than it costs. All sets renew in one turn, to share their frames.
 */
#include "cluster/replication/host/read_leases.h"

#include "base/memory.h"
#include "base/timing.h"
#include "cluster/member/ring_view.h"
#include "cluster/replication/host/check.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/repair/changes.h"

enum {
    RENEWALS = 4, /* in the length of a lease */
    READ_CREDIT = 2,
    CREDIT_TO_ASK = 4 * READ_CREDIT,
    CREDIT_MAX = 128,
};

void
read_leases_init(struct sets *sets)
{
    uint32_t slots = store_slot_count(sets->config.store);
    struct read_leases *leases = &sets->leases;

    leases->shown = mem_must_zero(slots * sizeof(*leases->shown));
    leases->last_entries = mem_must_zero(slots * sizeof(*leases->last_entries));
    leases->forgotten_ms = read_leases_now_ms(sets);
    leases->turn_ms = INT64_MAX;
}

void
read_leases_deinit(struct sets *sets)
{
    mem_free(sets->leases.shown);
    mem_free(sets->leases.last_entries);
}

/* ---- The last entries of slots ---- */

static void
note_slot(const struct local_set *local, uint32_t slot, uint64_t index)
{
    atomic_store_explicit(&local->sets->leases.last_entries[slot], index,
                          memory_order_release);
}

void
read_leases_note_keys(struct local_set *local, const struct store_key *keys,
                      uint32_t count)
{
    uint64_t index = rset_last_index(local->log) + 1;

    for (uint32_t i = 0; i < count; i++)
        note_slot(local, keys[i].slot, index);
}

/* A horizon changes nothing that a read shows, and drops are noted earlier. */
void
read_leases_note_changes(struct local_set *local, struct bytes changes)
{
    uint64_t index = rset_last_index(local->log) + 1;
    struct wire_reader reader = wire_reader(changes);
    struct change_item item;

    if (changes.size == 0 || wire_u8(&reader) != 0) return;
    while (!wire_is_done(&reader) &&
           changes_read(&reader, local->sets->config.store, &item))
        note_slot(local, item.key.slot, index);
}

/* ---- Publishing ---- */

static void
withdraw(const struct local_set *local)
{
    struct shown_lease *shown = read_leases_of(local->sets, local->set->id);

    if (shown->id == local->set->id && (shown->serial & 1)) shown->serial++;
}

static void
schedule(struct sets *sets, int64_t delay_ms)
{
    if (sets->leases.turn_ms <= sets->time.now_ms + delay_ms) return;
    sets->leases.turn_ms = sets->time.now_ms + delay_ms;
    guard_note_due(sets);
}

static bool
is_present(const struct local_set *local)
{
    return generation_view(&local->sets->present, local->set->id) != NULL;
}

/* The hold of a flush locks all keys without counting in any slot. */
static bool
needs_lock(const struct local_set *local, const struct rset_lease *lease)
{
    return lease->commit < lease->floor || local->is_damaged ||
           lease->commit < local->shown_index ||
           durable_is_saving(local->sets) || !is_present(local) ||
           (local->ledger.prepares > 0 &&
            ledger_holder(&local->ledger, FLUSH_LOCK_HASH) != NULL);
}

void
read_leases_publish(struct local_set *local)
{
    struct shown_lease *shown = read_leases_of(local->sets, local->set->id);
    struct rset_lease lease = rset_lease(local->log);

    schedule(local->sets, LEASE_TICK_MS);
    if (lease.until_ms == 0 || needs_lock(local, &lease)) {
        withdraw(local);
        return;
    }
    if (shown->id != local->set->id) {
        shown->serial += shown->serial & 1;
        shown->id = local->set->id;
    }
    atomic_store_explicit(&shown->floor, lease.floor, memory_order_release);
    atomic_store_explicit(&shown->commit, lease.commit, memory_order_release);
    atomic_store_explicit(&shown->until_ms, lease.until_ms,
                          memory_order_release);
    if (!(shown->serial & 1)) shown->serial++;
    CHECK_RULES(host_check_published(local));
}

/* ---- A set's life ---- */

/* A member whose data centre is not known yet may hold a lease too. */
void
read_leases_allow(struct local_set *local)
{
    const struct sets_config *config = &local->sets->config;
    uint64_t own = ring_view_dc(config->view, local->sets->self);
    uint32_t members = 0;

    if (local->set->quorum == 1) return;
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        uint64_t dc = ring_view_dc(config->view, local->set->members[i]);

        members |= (uint32_t)(dc == own || dc == 0 || own == 0) << i;
    }
    rset_lease_allow(local->log, members);
}

/* Indexes start again with each log. */
void
read_leases_begin(struct local_set *local)
{
    for (uint32_t i = 0; !local->is_handed_over && i < local->set->slot_count;
         i++)
        note_slot(local, local->slots[i], 0);
    local->demand = (struct lease_demand){0};
    read_leases_allow(local);
    rset_lease_recall(local->log, local->sets->leases.forgotten_ms);
}

void
read_leases_end(struct local_set *local)
{
    withdraw(local);
    if (rset_lease(local->log).names_holders)
        local->sets->leases.forgotten_ms = read_leases_now_ms(local->sets);
}

/* ---- Demand ---- */

bool
read_leases_use(struct local_set *local, uint32_t copies, uint32_t count)
{
    struct lease_demand *demand = &local->demand;
    struct sets *sets = local->sets;
    bool is_enough = copies <= demand->copies;

    read_leases_count(read_leases_of(sets, local->set->id), count);
    if (is_enough)
        return demand->is_asking &&
               read_leases_now_ms(sets) < rset_lease(local->log).until_ms;
    if (demand->is_asking) rset_lease_ask(local->log, copies, 0);
    demand->copies = copies;
    demand->r = sets->config.view->read_quorum;
    demand->index = rset_last_index(local->log);
    schedule(sets, LEASE_TICK_MS);
    return false;
}

static void
update_credit(struct local_set *local)
{
    struct lease_demand *demand = &local->demand;
    struct rset_info info = rset_info(local->log);
    int64_t reads =
        atomic_exchange(&read_leases_of(local->sets, local->set->id)->reads, 0);

    if (reads > 0) demand->read_ms = local->sets->time.now_ms;
    demand->credit += READ_CREDIT * reads;
    if (!info.has_tenure && info.position.index > demand->index)
        demand->credit -= (int64_t)(info.position.index - demand->index);
    demand->index = info.position.index;
    if (demand->credit < 0) demand->credit = 0;
    if (demand->credit > CREDIT_MAX) demand->credit = CREDIT_MAX;
}

static void
renew(struct local_set *local, uint32_t length_ms)
{
    struct lease_demand *demand = &local->demand;
    const struct sets *sets = local->sets;
    bool was_asking = demand->is_asking, is_over;

    update_credit(local);
    is_over = length_ms == 0 || !is_present(local) ||
              sets->time.now_ms - demand->read_ms > LEASE_IDLE_MS ||
              demand->r != sets->config.view->read_quorum;
    if (is_over) demand->credit = 0;
    demand->is_asking = demand->credit >= (was_asking ? 1 : CREDIT_TO_ASK);
    if (was_asking || demand->is_asking)
        rset_lease_ask(local->log, demand->copies,
                       demand->is_asking ? length_ms : 0);
    if (is_over) demand->copies = 0;
}

static void
update_status(struct local_set *local)
{
    struct rset_lease lease = rset_lease(local->log);
    struct sets_status *status = &local->sets->status;

    status->refused_leases += lease.refusals - local->demand.refusals;
    status->held_commits += lease.held_commits - local->demand.held_commits;
    local->demand.refusals = lease.refusals;
    local->demand.held_commits = lease.held_commits;
}

void
read_leases_turn(struct sets *sets)
{
    struct read_leases *leases = &sets->leases;
    int64_t now_ms = sets->time.now_ms;
    uint32_t length_ms = sets->config.view->lease_ms;
    bool renews = now_ms >= leases->renew_ms;
    struct local_set *local;

    if (now_ms < leases->turn_ms) return;
    leases->turn_ms = INT64_MAX;
    if (renews)
        leases->renew_ms = now_ms + (int64_t)max_u64(length_ms / RENEWALS, 1);
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        int64_t delay_ms;

        if (renews && local->demand.copies != 0) renew(local, length_ms);
        if (local->demand.copies != 0)
            schedule(sets, leases->renew_ms - now_ms);
        if ((delay_ms = rset_lease_tick(local->log)) == 0) continue;
        schedule(sets, delay_ms);
        update_status(local);
    }
    guard_note_progress(sets); /* a grant that has ended lets entries commit */
}
