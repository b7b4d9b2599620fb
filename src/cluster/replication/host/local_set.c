#include "cluster/replication/host/local_set.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "bus/wire.h"
#include "cluster/member/ring_view.h"
#include "cluster/replication/host/anti_entropy.h"
#include "cluster/replication/host/check.h"
#include "cluster/replication/host/distance.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/read_leases.h"
#include "cluster/replication/host/reads.h"
#include "cluster/replication/repair/apply.h"
#include "storage/store/reclaim.h"

#include <stdio.h>

enum { REPLIES_MIN = 2 << 20, REPLIES_MAX = 16 << 20 };

static void
log_event(const struct local_set *local, const char *what)
{
    const struct sets_config *config = &local->sets->config;
    char line[200];

    (void)snprintf(line, sizeof(line), "replica set %llu.%u: %s",
                   (unsigned long long)ring_set_epoch(local->set->id),
                   ring_set_index(local->set->id), what);
    config->log(config->log_context, line);
}

/* A busy slot keeps its horizon until the next one, as after a restart. */
static void
raise_horizon(const struct local_set *local, struct stamp horizon)
{
    struct store *store = local->sets->config.store;

    for (uint32_t i = 0; i < local->set->slot_count; i++) {
        if (!store_visit_lazily(store, local->slots[i])) continue;
        store_set_repaired(store, local->slots[i], horizon, horizon);
        store_unlock(store, local->slots[i]);
    }
}

/* ---- The log's callbacks ---- */

static uint64_t
on_new_tenure(void *context, uint64_t above)
{
    struct local_set *local = context;

    local->sets->status.elections++;
    return above >> 63 == 0 ? guard_mint(local->sets, above) : 0;
}

static void
on_explain(void *context, const char *act, uint32_t other, const char *reason)
{
    const struct local_set *local = context;
    const struct ring_set *set = local->set;
    bool has_other = other != RSET_NO_OWNER;

    /* No member has the number 0, which %.0u omits. */
    log_line(LOG_LEVEL_DEBUG, "replica set %llu.%u: member %u %s%s%.0u: %s",
             (unsigned long long)ring_set_epoch(set->id),
             ring_set_index(set->id), set->members[local->self], act,
             has_other ? " member " : "", has_other ? set->members[other] : 0U,
             reason);
}

static void
on_apply(void *context, struct bytes changes)
{
    struct local_set *local = context;
    struct sets_time time = local->sets->time;
    struct wire_reader reader = wire_reader(changes);
    uint8_t flags = wire_u8(&reader);
    struct stamp horizon = {flags & LOCAL_SET_HORIZON ? wire_u64(&reader) : 0};
    uint64_t expired = flags & LOCAL_SET_DROPS ? wire_varint(&reader) : 0;
    uint64_t evicted = flags & LOCAL_SET_DROPS ? wire_varint(&reader) : 0;
    int error = ERR_SYNTAX;
    struct bytes items;

    if (flags & LOCAL_SET_REPORT) local->reported_tick = wire_u32(&reader);
    if (local->is_handed_over || local->is_damaged) return;
    durable_begin(local->sets);
    local->has_changed = true;
    if (horizon.bits != 0) raise_horizon(local, horizon);
    items = wire_rest(&reader);
    if (!reader.is_bad)
        error = oneway_apply(local->oneway, items, time.wall_ms);
    if (error == ERR_LIMIT) {
        rset_defer(local->log);
        local->sets->has_deferred = true;
        return;
    }
    local->sets->entries_applied++;
    if (error == ERR_OK) CHECK_RULES(host_check_applied(local, changes));
    if (flags & LOCAL_SET_DROPS)
        store_count_drops(local->sets->config.store, expired, evicted);
    if (error != ERR_OK) {
        local->is_damaged = true;
        local->sets->status.diverged++;
    } else if (UNLIKELY(items.size >= SLICE_MIN_BYTES)) {
        rset_share_tail(local->log,
                        changes_share_value(items, local->sets->config.store));
    }
}

/* The changes of a command have no flags. */
static void
on_expect(void *context, const struct bytes *changes, uint32_t count)
{
    const struct local_set *local = context;
    struct bytes items[RSET_EXPECT_MAX];
    uint32_t found = 0;

    for (uint32_t i = 0; i < count; i++) {
        if (changes[i].size > 1 && changes[i].data[0] == 0)
            items[found++] = bytes_of(changes[i].data + 1, changes[i].size - 1);
    }
    if (found > 1) repair_prefetch(local->sets->config.store, items, found);
}

/* The store has logged the changes, in the same step. */
static void
on_log(void *context, struct position position, struct bytes header,
       struct bytes changes)
{
    struct local_set *local = context;

    (void)changes;
    if (UNLIKELY(position.tenure != local->fenced_tenure)) {
        local->fenced_tenure = position.tenure;
        if (rset_info(local->log).has_tenure) guard_fence(local->sets);
    }
    durable_append(local, position, header);
}

static void
on_take_notes(void *context, struct bytes notes, bool replaces)
{
    struct local_set *local = context;

    if (replaces) ledger_clear(&local->ledger);
    if (!ledger_take(&local->ledger, notes, local->sets->time.now_ms))
        local->is_damaged = true;
}

static void
on_write_notes(void *context, struct buf *out)
{
    const struct local_set *local = context;

    ledger_write(&local->ledger, out);
}

static void
on_save(void *context)
{
    struct local_set *local = context;
    struct rset_info info = rset_info(local->log);

    local->has_voted |= info.tenure != local->first_promise;
    local->follows_restore =
        info.may_have_lost && (local->follows_restore || info.is_restored);
    durable_save(local);
    CHECK_RULES(host_check_saved(local));
}

static void
on_begin_repair(void *context, uint32_t follower)
{
    struct local_set *local = context;

    if (local->oneway == NULL) return;
    local->repairing |= 1U << follower;
    local->must_report_again = true;
    local->sets->status.repairs++;
    oneway_begin_repair(local->oneway, follower);
}

static void
on_piece(void *context, uint32_t from, struct bytes piece)
{
    struct local_set *local = context;
    bool is_source = !rset_is_repairing(local->log);

    local->is_outdated = false;
    if (local->oneway == NULL || (local->is_handed_over && !is_source)) return;
    if (is_source) {
        local->repairing |= 1U << from;
    } else {
        local->has_changed = true;
        local->sets->status.received_bytes += piece.size;
    }
    if (oneway_receive_piece(local->oneway, from, piece,
                             local->sets->time.now_ms) != ERR_OK)
        local->sets->has_bad_piece = true;
}

static void
on_check(void *context, uint32_t from, struct bytes check)
{
    struct local_set *local = context;
    struct wire_reader reader = wire_reader(check);
    uint8_t kind = wire_u8(&reader);
    struct bytes message = wire_rest(&reader);

    if (reader.is_bad || kind > CHECK_READS ||
        !(kind == CHECK_DIGEST ? anti_entropy_receive(local, from, message)
                               : reads_receive(local, message)))
        local->sets->has_bad_piece = true;
}

static bool
on_has_all_keys(void *context)
{
    struct local_set *local = context;

    return !local->is_handed_over && !local->is_damaged &&
           oneway_has_all_keys(local->oneway);
}

static void
on_mixed_copy(void *context, struct position start)
{
    struct local_set *local = context;

    (void)start;
    local->has_changed = true;
    if (local->is_outdated) local->sets->revival.has_happened = true;
    local->is_outdated = false;
    if (local->set->member_count > 1)
        log_event(local,
                  "no member has a whole copy; continuing from this one");
}

static int64_t
on_lease_clock(void *context)
{
    return read_leases_now_ms(((struct local_set *)context)->sets);
}

static void
on_lease_change(void *context)
{
    read_leases_publish(context);
}

bool
local_set_knows_restores(const struct sets *sets)
{
    return sets->config.knows_restores != NULL &&
           sets->config.knows_restores(sets->config.log_context);
}

static bool
on_may_name_runs(void *context)
{
    const struct local_set *local = context;

    return local_set_knows_restores(local->sets);
}

static const struct rset_host host = {
    .new_tenure = on_new_tenure,
    .apply = on_apply,
    .expect = on_expect,
    .log = on_log,
    .save = on_save,
    .explain = on_explain,
    .begin_repair = on_begin_repair,
    .receive_piece = on_piece,
    .has_all_keys = on_has_all_keys,
    .lead_from_mixed_copy = on_mixed_copy,
    .receive_check = on_check,
    .take_notes = on_take_notes,
    .write_notes = on_write_notes,
    .lease_clock_ms = on_lease_clock,
    .lease_changed = on_lease_change,
    .may_name_runs = on_may_name_runs,
};

/* ---- Starting and ending ---- */

/* A damaged copy keeps what position it can, in case no other is better. */
static bool
restore(struct local_set *local, const struct local_start *start)
{
    struct wire_reader entries = wire_reader(start->entries);
    struct position position;
    struct bytes header;

    if (rset_restore(local->log, start->checkpoint) != ERR_OK) return false;
    while (set_recovery_next_entry(&entries, &position, &header)) {
        if (rset_replay(local->log, header) != ERR_OK) return false;
    }
    return true;
}

static void
start_log(struct local_set *local, struct local_start start)
{
    struct sets *sets = local->sets;
    const struct ring_set *set = local->set;
    const struct repair_scope scope = {.store = sets->config.store,
                                       .slots = local->slots,
                                       .slot_count = set->slot_count,
                                       .counts = &sets->status.repair,
                                       .last_entries =
                                           sets->leases.last_entries};
    const struct rset_options options = {
        .host = &host,
        .context = local,
        .owners = set->member_count,
        .quorum = set->quorum,
        .learners = set->learners,
        .away = set->away,
        .self = local->self,
        .run = guard_mint(sets, local->run),
        .backlog_max = sets->config.backlog_max,
        .replies_max = min_u64(
            max_u64(sets->config.backlog_max / 2, REPLIES_MIN), REPLIES_MAX),
        .waits_for_sync = local->stored != NULL,
    };

    /* Its keys are from a release without a log, and it has never voted. */
    bool is_old_copy = sets->config.joins_copies && local->run == 0 &&
                       !start.is_recovered && sets->before.table == NULL &&
                       start.how != RSET_STOPPED;

    local->run = options.run;
    local->base_index = start.base.tenure > 0 ? start.base.index : 0;
    local->removed = local->repairing = 0;
    local->feeder_failures = 0;
    local->is_damaged = false;
    local->is_outdated = start.is_outdated;
    local->comparison = (struct comparison){.since_ms = sets->time.now_ms};
    local->has_changed =
        start.is_recovered ? start.has_changed : local->base_index == 0;
    local->log = rset_table_add(sets->table, set->id, set->members, &options);
    local->oneway = oneway_new(local->log, &scope);
    if (start.base.index > 0) rset_inherit(local->log, start.base);
    if ((start.how == RSET_STOPPED || start.is_recovered) &&
        !restore(local, &start)) {
        start.how = RSET_DAMAGED;
        local->has_changed = true;
    }
    local->first_promise = rset_info(local->log).tenure;
    local->acting_term = 0;
    local->has_provisional =
        !delivery_is_done(&sets->sloppy.keys, local->slots, set->slot_count, 0);
    read_leases_begin(local);
    rset_withhold(local->log, local->has_provisional, 0);
    local->follows_restore |= start.follows_restore || start.is_restored;
    if (start.is_restored) rset_suspect_restore(local->log);
    rset_start(local->log, is_old_copy ? RSET_INTACT : start.how);
    if (is_old_copy && !rset_info(local->log).has_tenure) rset_fork(local->log);
    rset_table_attach(sets->table, set->id);
    local_set_refresh(local);
    guard_note_progress(sets);
}

static void
end_log(struct local_set *local)
{
    if (local->ledger.prepares > 0)
        log_event(local, "this copy ends with prepared transactions; they are "
                         "dropped unless another member has them");
    read_leases_end(local);
    ledger_clear(&local->ledger);
    oneway_free(local->oneway);
    rset_table_remove(local->sets->table, local->set->id);
}

struct local_set *
local_set_new(struct sets *sets, const struct ring_sets *table, uint32_t index,
              struct local_start start)
{
    struct local_set *local = mem_must_zero(sizeof(*local));
    uint32_t count = 0;

    guard_exclude(sets);
    local->sets = sets;
    local->set = &table->sets[index];
    local->is_heir = start.is_heir;
    local->self = (uint32_t)ring_set_member_index(local->set, sets->self);
    local->slots =
        mem_must_array(NULL, local->set->slot_count, sizeof(*local->slots));
    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        if (table->of_slot[slot] == index) local->slots[count++] = slot;
    }
    local->has_voted = start.has_voted;
    ledger_init(&local->ledger, &sets->ledgers);
    CHECK_RULES(host_check_start(local, &start));
    durable_attach(local);
    start_log(local, start);
    return local;
}

void
local_set_free(struct local_set *local)
{
    if (local == NULL) return;
    guard_exclude(local->sets);
    durable_detach(local);
    end_log(local);
    guard_note_progress(local->sets);
    buf_deinit(&local->idle);
    buf_deinit(&local->windows.denials);
    buf_deinit(&local->reads);
    mem_free(local->slots);
    mem_free(local);
}

/* Reachability is ignored. Members learn of it at different times, so their
 * priorities would differ whenever the node flaps. */
static uint32_t
hindered_members(const struct local_set *local)
{
    const struct sets *sets = local->sets;
    uint32_t members = 0;

    for (uint32_t i = 0; i < sets->peer_count; i++) {
        int index;

        if (!sets->peers[i].is_hindered) continue;
        index = ring_set_member_index(local->set, sets->peers[i].node);
        if (index >= 0) members |= 1U << index;
    }
    return members;
}

/* A hindered primary hands over to any member of a higher priority. With a home
 * data centre, only the members there have one. */
static enum rset_priority
priority_in(const struct local_set *local)
{
    const struct sets *sets = local->sets;
    const struct ring_sets *table = sets->present.table;

    if (!sets->may_lead) return RSET_ANY;
    if (local->set->preferred == local->self) return RSET_FIRST_CHOICE;
    if (sets->is_at_home) return RSET_PREFERRED;
    return table != NULL && table->rules.home_dc == 0 &&
                   hindered_members(local) != 0
               ? RSET_PREFERRED
               : RSET_ANY;
}

void
local_set_refresh(struct local_set *local)
{
    const struct sets *sets = local->sets;
    const struct ring_set *set = local->set;

    for (uint32_t i = 0; i < set->member_count; i++) {
        uint32_t node = set->members[i];

        if (i == local->self || (local->removed >> i & 1) ||
            !(sets->removed[node / 64] >> node % 64 & 1))
            continue;
        local->removed |= 1U << i;
        rset_remove(local->log, i);
    }
    read_leases_allow(local);
    distance_update_set(local);
    rset_note_disk(local->log, sets->disk);
    rset_avoid(local->log, hindered_members(local) | (uint32_t)!sets->may_lead
                                                         << local->self);
    rset_prefer(local->log, priority_in(local));
    if (sets->is_stopping) {
        rset_stop(local->log);
    } else {
        rset_resume(local->log);
    }
}

void
local_set_check(struct local_set *local)
{
    uint64_t later_run = rset_later_run(local->log);

    if (!local->is_damaged && later_run == 0) return;
    if (later_run >> 63 != 0) return; /* no stamp is above it */
    guard_exclude(local->sets);
    log_event(local,
              local->is_damaged
                  ? "a key is lost, or an entry did not apply; this copy "
                    "will be repaired"
                  : "a later run is known; this copy will be repaired");
    local->sets->status.damaged += local->is_damaged;
    if (later_run == 0) {
        local->is_damaged = false;
        local->has_changed = true;
        local->acting_term = 0;
        rset_damage(local->log);
        guard_note_progress(local->sets);
        return;
    }
    local->run = max_u64(local->run, later_run);
    end_log(local);
    start_log(local, (struct local_start){.how = RSET_DAMAGED});
}

/* A set is running once a tenure has committed in it. */
bool
local_set_is_settled(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    return info.is_whole && info.primary != RSET_NO_OWNER && info.commit != 0 &&
           info.commit != local->base_index;
}

uint32_t
local_set_silent(const struct local_set *local)
{
    uint32_t silent = 0;

    for (uint32_t i = 0; i < local->set->member_count; i++) {
        if (ring_view_health(local->sets->config.view, local->set->members[i]) &
            PEER_SILENT)
            silent |= 1U << i;
    }
    return silent;
}

/* ---- Writes ---- */

/* Until a new set has committed, its predecessors may need its keys as they
 * were, to repair a member. */
bool
local_set_may_write(const struct local_set *local)
{
    return rset_may_append(local->log) && !local->is_handed_over &&
           rset_is_established(local->log);
}

bool
local_set_lacks_space(const struct local_set *local)
{
    return local->sets->disk != RSET_DISK_FREE ||
           rset_needed_disk(local->log) != RSET_DISK_FREE;
}

bool
local_set_drops_alone(const struct local_set *local)
{
    return (local->has_provisional ||
            (local->acting_term != 0 && !local->is_blind)) &&
           rset_outage(local->log).is_detached;
}

struct rset_ticket
local_set_append(struct local_set *local, const struct rset_request *request,
                 struct bytes reply, struct bytes changes)
{
    read_leases_note_changes(local, changes);
    return local_set_append_notes(local, request, reply, changes,
                                  bytes_of(NULL, 0));
}

struct rset_ticket
local_set_append_notes(struct local_set *local,
                       const struct rset_request *request, struct bytes reply,
                       struct bytes changes, struct bytes notes)
{
    CHECK_RULES(host_check_append(local, request != NULL, changes));
    local->has_changed |= changes.size > 0;
    local->sets->entries_sent += local->set->member_count - 1U;
    guard_note_due(local->sets);
    return rset_append(local->log, request, reply, changes, notes);
}

void
local_set_append_report(struct local_set *local, uint32_t tick)
{
    struct buf *changes = &local->sets->changes;

    durable_begin(local->sets);
    changes->used = 0;
    if (tick != 0) {
        wire_put_u8(changes, LOCAL_SET_REPORT);
        wire_put_u32(changes, tick);
        local->own_reported_tick = tick;
    }
    (void)local_set_append(local, NULL, bytes_of(NULL, 0), buf_bytes(changes));
}

uint32_t
local_set_last_report(const struct local_set *local)
{
    return (uint32_t)max_u64(local->reported_tick, local->own_reported_tick);
}

void
local_set_repeat_report(struct local_set *local)
{
    if (!local->must_report_again || !local_set_may_write(local)) return;
    local->must_report_again = false;
    if (local_set_last_report(local) != 0)
        local_set_append_report(local, local_set_last_report(local));
}

void
local_set_raise_horizon(struct local_set *local, struct stamp horizon)
{
    struct buf *changes = &local->sets->changes;

    CHECK_RULES(host_check_horizon(local, horizon));
    durable_begin(local->sets);
    changes->used = 0;
    wire_put_u8(changes, LOCAL_SET_HORIZON);
    wire_put_u64(changes, horizon.bits);
    raise_horizon(local, horizon);
    if (!rset_info(local->log).has_tenure) return;
    local->horizon_index =
        local_set_append(local, NULL, bytes_of(NULL, 0), buf_bytes(changes))
            .index;
}
