/*
 * The events of a node's sets. Any worker may receive a frame or append an
 * entry. Each peer gets the entries over one link (carrier.h).
 */
#include "cluster/replication/host/sets.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/timing.h"
#include "bus/wire.h"
#include "cluster/replication/host/anti_entropy.h"
#include "cluster/replication/host/calm.h"
#include "cluster/replication/host/carrier.h"
#include "cluster/replication/host/cold_bases.h"
#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/forks/forks.h"
#include "cluster/replication/host/forks/handoff.h"
#include "cluster/replication/host/handover.h"
#include "cluster/replication/host/lag.h"
#include "cluster/replication/host/lean/lean.h"
#include "cluster/replication/host/lean/lean_exchange.h"
#include "cluster/replication/host/lean/lean_message.h"
#include "cluster/replication/host/lean/lean_state.h"
#include "cluster/replication/host/local_set.h"
#include "cluster/replication/host/lost_quorum.h"
#include "cluster/replication/host/read_leases.h"
#include "cluster/replication/host/reads.h"
#include "cluster/replication/host/scrub.h"
#include "cluster/replication/host/sending.h"
#include "cluster/replication/host/summary.h"
#include "cluster/replication/host/upkeep.h"
#include "storage/store/eviction/overhead.h"

enum {
    WATCH_MS = 3, /* a waiting worker checks whether a channel is held up */
};

static void
send_frame(void *context, uint16_t node, const struct bytes *parts,
           struct shared_block *block)
{
    const struct sets_links *links = &((struct sets *)context)->config.links;

    links->send_stream(links->context, directory_peer(context, node)->link,
                       node, parts, block);
}

static bool
receive_message(void *context, uint16_t node, struct bytes message)
{
    struct sets *sets = context;

    guard_exclude(sets);
    carrier_recall(sets, directory_peer(sets, node));
    if (lean_message_is_one(message))
        return lean_exchange_receive(sets->lean, node, message);
    sets->is_calm = false;
    return forks_receive(sets, node, message);
}

struct sets *
sets_new(const struct sets_config *config)
{
    struct sets *sets = mem_must_zero(sizeof(*sets));
    uint32_t slot_count = store_slot_count(config->store);

    sets->config = *config;
    sets->executions =
        mem_must_zero(config->workers * sizeof(*sets->executions));
    sets->parcels = mem_must_zero(config->workers * sizeof(*sets->parcels));
    sets->time.wall_ms = config->wall_ms;
    sets->stamp.bits = max_u64(config->ceiling.bits, config->last_run);
    sets->deadline_ms = sets->next_wait_ends_ms = INT64_MAX;
    sets->status.has_strays = true;
    wire_put_raw(&sets->stopped, config->stopped);
    sets->ids = mem_must_zero(slot_count * sizeof(*sets->ids));
    sets->primaries = mem_must_zero(slot_count * sizeof(*sets->primaries));
    sets->ledgers.slot_count = slot_count;
    sets->ledgers.locks = mem_must_zero(slot_count * sizeof(uint32_t));
    sets->logged_run = guard_mint(sets, 0);
    sets->status.run = sets->logged_run;
    sets->table = rset_table_new(&(struct rset_table_options){
        .send = send_frame,
        .receive = receive_message,
        .hold = cold_bases_hold,
        .context = sets,
        .run = sets->status.run,
        .frame_max = SENDING_FRAME_BYTES,
        .message_max = SIZE_MAX / 2,
        .backlog_max = config->backlog_max,
    });
    read_leases_init(sets);
    sets_handoff_init(sets);
    sets->lean = lean_new(sets, config->view);
    sets->summary = summary_new();
    return sets;
}

void
sets_renew_run(struct sets *sets, struct sets_time time)
{
    uint64_t old_run;

    guard_enter(sets, time);
    old_run = sets->status.run;
    sets->status.run = guard_mint(sets, 0);
    /* These ids derive from the run, and must not go back. */
    sets->lean->last_id += sets->status.run - old_run;
    if (sets->sloppy.last_id == hash_mix(old_run, 1))
        sets->sloppy.last_id = hash_mix(sets->status.run, 1);
    if (sets->self == RING_NOBODY) sets->logged_run = sets->status.run;
    rset_table_set_run(sets->table, sets->status.run);
    guard_leave(sets);
}

void
sets_free(struct sets *sets)
{
    if (sets == NULL) return;
    store_set_order(sets->config.store, NULL);
    durable_close(sets);
    mem_free(sets->durable_memory);
    guard_enter(sets, sets->time);
    handover_end(sets);
    guard_leave(sets);
    sets_handoff_deinit(sets);
    cold_bases_free(sets);
    rset_table_free(sets->table);
    for (uint32_t i = 0; i < sets->peer_count; i++)
        buf_deinit(&sets->peers[i].announcement);
    mem_free(sets->peers);
    buf_deinit(&sets->stopped);
    buf_deinit(&sets->changes);
    buf_deinit(&sets->announcement);
    buf_deinit(&sets->dropped);
    buf_deinit(&sets->drop_entry.items);
    for (uint32_t i = 0; i < sets->config.workers; i++)
        buf_deinit(&sets->executions[i].reads);
    mem_free(sets->executions);
    sending_deinit(sets);
    read_leases_deinit(sets);
    lean_free(sets->lean);
    summary_free(sets->summary);
    mem_free(sets->ledgers.locks);
    mem_free(sets->ledgers.filter);
    mem_free(sets->ids);
    mem_free(sets->primaries);
    mem_free(sets);
}

/* ---- Events ---- */

static void
refresh_all(struct sets *sets)
{
    struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        local_set_refresh(local);
        lost_quorum_check(local);
    }
    guard_note_progress(sets);
}

static void
check(struct local_set *local)
{
    local_set_check(local);
    lost_quorum_check(local);
}

static void
check_all(struct sets *sets)
{
    struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
        check(local);
}

/* A set whose other members are all removed elects as soon as it starts. */
static void
check_started(struct sets *sets)
{
    struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
        lost_quorum_check(local);
}

static void
check_changed(struct sets *sets)
{
    uint64_t id;

    for (size_t i = 0; rset_table_changed(sets->table, i, &id); i++) {
        const struct set_view *view = sets_view(sets, id);

        if (view != NULL && view->local != NULL) check(view->local);
    }
}

void
sets_follow(struct sets *sets, const struct sets_layout *layout,
            struct sets_time time)
{
    uint64_t removed[RING_NUMBERS / 64];

    guard_enter(sets, time);
    for (uint32_t i = 0; i < RING_NUMBERS / 64; i++)
        removed[i] = layout->removed[i] & ~sets->removed[i];
    if (sets->self == RING_NOBODY) {
        sets_upkeep_attach(sets);
        sets_handoff_recover(sets);
    }
    sets->self = layout->self;
    memcpy(sets->removed, layout->removed, sizeof(sets->removed));
    if (handover_follow(sets, layout->table, layout->before)) {
        sets->has_heard = true;
        sets->stray_slot = 0;
        sets->status.has_strays = true;
        sets->status.disturbed_ms = time.now_ms;
    }
    if (!layout->is_by_operator) lost_quorum_note_removed(sets, removed);
    durable_end_recovery(sets);
    refresh_all(sets);
    guard_leave(sets);
}

void
sets_reachable(struct sets *sets, uint32_t node, bool is_reachable,
               struct sets_time time)
{
    struct sets_peer *peer;

    guard_share(sets, time);
    peer = directory_peer(sets, node);
    if (peer->is_reachable != is_reachable) {
        if (is_reachable && directory_is_isolated(sets))
            sets->sloppy.returned_ms = time.now_ms;
        peer->is_reachable = is_reachable;
        *(is_reachable ? &peer->reached_ms : &peer->lost_ms) = time.now_ms;
        sets->has_heard = true;
        if (!is_reachable) sets->status.disturbed_ms = time.now_ms;
        if (peer->link.is_moved) carrier_recall(sets, peer);
        directory_pass_on(sets, peer);
        refresh_all(sets);
    }
    guard_leave(sets);
}

void
sets_note_hindered(struct sets *sets, uint32_t node, bool is_hindered,
                   struct sets_time time)
{
    struct sets_peer *peer;

    guard_share(sets, time);
    peer = directory_peer(sets, node);
    if (peer->is_hindered != is_hindered) {
        peer->is_hindered = is_hindered;
        refresh_all(sets);
    }
    guard_leave(sets);
}

void
sets_allow_leading(struct sets *sets, bool may_lead, bool is_at_home,
                   struct sets_time time)
{
    guard_share(sets, time);
    if (sets->may_lead != may_lead || sets->is_at_home != is_at_home) {
        sets->is_at_home = is_at_home;
        sets->may_lead = may_lead;
        refresh_all(sets);
    }
    guard_leave(sets);
}

bool
sets_receive(struct sets *sets, uint32_t worker, uint32_t node,
             const struct frame *frame, struct sets_time time)
{
    bool is_ok;

    guard_share(sets, time);
    if (frame->type == FRAME_PRIMARIES) {
        is_ok = directory_receive(sets, node, frame->payload);
    } else {
        carrier_note_frame(directory_peer(sets, node), worker);
        sets->has_bad_piece = false;
        is_ok = rset_table_receive(sets->table, (uint16_t)node,
                                   frame->payload) == ERR_OK &&
                !sets->has_bad_piece;
        /* before a damaged copy acknowledges or serves anything */
        (sets->is_calm ? check_changed : check_all)(sets);
    }
    guard_note_progress(sets);
    guard_leave(sets);
    return is_ok;
}

bool
sets_move_channel(struct sets *sets, uint32_t worker, uint32_t node,
                  struct sets_time time)
{
    bool has_moved;

    guard_share(sets, time);
    has_moved = carrier_accept(sets, directory_peer(sets, node), worker);
    guard_leave(sets);
    return has_moved;
}

/* ---- Turns ---- */

static void
find_needed_disk(struct sets *sets)
{
    enum rset_disk worst = RSET_DISK_FREE;
    const struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        if (!local->is_handed_over && rset_needed_disk(local->log) > worst)
            worst = rset_needed_disk(local->log);
    }
    atomic_store_explicit(&sets->needed_disk, worst, memory_order_relaxed);
}

/* No checkpoint matters once the node has left all its sets. It must still
 * deliver their provisional writes, and its disk may stay full for good. */
static void
end_needless_wait(struct sets *sets)
{
    if (!sets->is_mute || !durable_is_saving(sets) ||
        sets->present.own_count > 0 || sets->before.own_count > 0)
        return;
    for (uint32_t i = 0; i < sets->peer_count; i++)
        rset_table_link_reset(sets->table, sets->peers[i].node);
    durable_lift_barrier(sets);
}

static void
follow_log(struct sets *sets)
{
    find_needed_disk(sets);
    if (durable_poll(sets)) guard_note_progress(sets);
    end_needless_wait(sets);
    directory_set_mute(sets, durable_is_saving(sets) &&
                                 sets->durable->barrier != 0 &&
                                 sets->time.now_ms - sets->durable->barrier_ms >
                                     CHECKPOINT_MUTE_MS);
    if (sets->has_saved_run || sets->self == RING_NOBODY ||
        durable_is_saving(sets))
        return;
    sets->has_saved_run = true;
    (void)sets->config.save_run(sets->config.log_context, sets->logged_run);
}

bool
sets_are_due(const struct sets *sets)
{
    return atomic_load_explicit(&sets->is_due, memory_order_relaxed) ||
           durable_is_due(sets);
}

/* A copy that defers admits no reads, so those that execute in it end. */
static void
catch_up(struct sets *sets)
{
    struct local_set *local;

    sets->has_deferred = false;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        if (!execution_is_in(local)) {
            rset_catch_up(local->log);
        } else if (rset_is_deferring(local->log)) {
            sets->has_deferred = true;
        }
    }
}

/* Return true if a slot's set or primary has changed. */
static bool
advance(struct sets *sets)
{
    bool has_changed;

    follow_log(sets);
    if (cold_bases_release(sets)) {
        (sets->is_calm ? check_changed : check_all)(sets);
        guard_note_progress(sets);
    }
    if (UNLIKELY(sets->has_deferred)) catch_up(sets);
    read_leases_turn(sets);
    sets->has_heard |= sets->time.now_ms >= sets->next_wait_ends_ms;
    calm_review(sets);
    directory_read(sets);
    sets->deadline_ms = handover_advance(sets);
    if (UNLIKELY(sets->before.table != NULL)) check_started(sets);
    sets_call_again(sets, sets_handoff_turn(sets));
    sets_call_again(sets, reads_report(sets));
    sets_call_again(sets, cold_bases_deadline_ms(sets));
    sets_call_again(sets, lean_turn(sets->lean));
    guard_commit(sets);
    has_changed = !sets->is_calm && directory_publish(sets);
    if (!sets->is_calm) calm_begin(sets);
    sets->was_calm = sets->is_calm;
    sets_lag_sample(sets);
    sets_call_again(sets, sets->leases.turn_ms);
    sets_call_again(sets, sets->next_wait_ends_ms);
    atomic_store_explicit(&sets->is_due, false, memory_order_relaxed);
    return has_changed;
}

static bool
is_watching(const struct sets *sets, uint32_t worker)
{
    return sets->config.workers > 1 && (sets->waiting_workers >> worker & 1);
}

static int64_t
collect_reads_ms(const struct sets *sets, uint32_t worker)
{
    const struct set_execution *execution = &sets->executions[worker];

    return execution->reads.used > 0 ? execution->collect_ms : INT64_MAX;
}

/* Worker 0 keeps the deadline. */
bool
sets_turn(struct sets *sets, uint32_t worker, struct sets_time time)
{
    uint64_t bit = UINT64_C(1) << worker;
    bool has_news = sets_are_due(sets) || time.now_ms >= sets->deadline_ms;
    bool has_reads = time.now_ms >= collect_reads_ms(sets, worker);
    bool has_changed;
    int64_t deadline_ms;

    if (!has_news && !has_reads && !(sets->due_carriers & bit) &&
        !is_watching(sets, worker))
        return false;
    guard_share(sets, time);
    deadline_ms = sets->deadline_ms;
    /* A branch can read while this node has no sets. */
    if (sets->present.table == NULL) sets->executions[worker].reads.used = 0;
    if (has_reads) reads_collect(sets, &sets->executions[worker]);
    has_news |= sets_are_due(sets);
    has_changed = has_news && advance(sets);
    sending_begin(sets, worker, has_news);
    /* Each set refuses writes by itself when its uncommitted entries fill it.
     */
    (void)rset_table_trim(sets->table);
    if (worker != 0 && sets->deadline_ms < deadline_ms)
        sets->workers_to_wake |= 1;
    guard_leave(sets);
    sending_end(sets, worker);
    return has_changed;
}

int64_t
sets_deadline_ms(const struct sets *sets, uint32_t worker, int64_t now_ms)
{
    int64_t at_ms = worker == 0 ? atomic_load(&sets->deadline_ms) : INT64_MAX;

    /* A carrier may have taken its own wake-up after its turn. */
    if (sets_are_due(sets) || (sets->due_carriers >> worker & 1)) return 0;
    if (collect_reads_ms(sets, worker) < at_ms)
        at_ms = collect_reads_ms(sets, worker);
    return is_watching(sets, worker) && now_ms + WATCH_MS < at_ms
               ? now_ms + WATCH_MS
               : at_ms;
}

/* A cancelled join need not wait until the node has been filled. */
static bool
is_superfluous(const struct sets *sets, const struct set_view *view,
               const struct ring_map *map)
{
    for (uint32_t i = 0; i < view->local->set->slot_count; i++) {
        uint32_t slot = view->local->slots[i];

        if (ring_map_is_pending(map, slot, sets->self) ||
            ring_list_owns(ring_map_list(map, slot), sets->self))
            return false;
    }
    return view->established_ms != 0;
}

static bool
is_dropping_strays(struct sets *sets)
{
    return sets->status.has_strays && sets->present.table != NULL &&
           sets->before.table == NULL &&
           delivery_is_clean(&sets->sloppy.keys, sets->stray_slot);
}

static void
update_status(struct sets *sets, const struct ring_map *map)
{
    const struct generation *present = &sets->present;
    uint32_t led = 0, unsettled = 0, slots = 0, unfilled = 0, doubted = 0;
    enum { LARGE_REPLIES_BYTES = 512 * 1024 }; /* remembered by one set */
    uint64_t backlog_bytes = 0;

    for (uint32_t i = 0; i < present->own_count; i++) {
        const struct set_view *view = &present->views[present->own[i]];
        uint32_t count = present->table->sets[present->own[i]].slot_count;
        struct rset_info info;

        slots += count;
        if (view->local == NULL) {
            unsettled += count;
            if (handover_is_doubted(sets, present->own[i])) doubted += count;
            continue;
        }
        info = rset_info(view->local->log);
        led += info.is_established;
        backlog_bytes += info.backlog_bytes;
        if (info.reply_bytes >= LARGE_REPLIES_BYTES)
            store_note_transfer(sets->config.store,
                                info.reply_bytes + info.backlog_bytes);
        if (info.is_repairing && view->local->oneway != NULL)
            unfilled += oneway_slots_left(view->local->oneway);
        if (info.may_have_lost && info.primary == RSET_NO_OWNER)
            doubted += count;
        if (local_set_is_settled(view->local)) {
            unsettled += lean_count_unchecked(view->local);
        } else if (!is_superfluous(sets, view, map)) {
            unsettled += count;
        }
    }
    sets->status.count = present->own_count;
    sets->status.led = led;
    sets->status.slots = slots;
    sets->status.unfilled = unfilled;
    sets->status.doubted = doubted;
    sets->status.unsettled = unsettled;
    /* With few sets, the next fill needs the memory of the lost slots. */
    if (!ring_map_plans_primaries(map) || !is_dropping_strays(sets))
        sets->status.map_epoch = ring_map_epoch(map);
    sets->status.backlog_bytes = backlog_bytes;
}

void
sets_tick(struct sets *sets, const struct ring_map *map, uint64_t repair_rate,
          struct sets_time time)
{
    struct local_set *local;

    guard_share(sets, time);
    for (uint32_t at = 0; repair_rate != sets->repair_rate &&
                          (local = sets_next_local(sets, &at));)
        memset(local->resume_us, 0, sizeof(local->resume_us));
    sets->repair_rate = repair_rate;
    sets->is_calm = false;
    sets_scrub_tick(sets);
    anti_entropy_tick(sets);
    check_all(sets);
    sets_handoff_tick(sets);
    sets_upkeep_tick(sets);
    lean_tick(sets->lean);
    update_status(sets, map);
    summary_update(sets);
    sending_tick(sets);
    guard_note_progress(sets);
    guard_leave(sets);
}

bool
sets_scrub(struct sets *sets, struct sets_time time)
{
    bool has_more;

    if (sets->scrub_slots == 0 && !sets->is_freeing_strays) return false;
    guard_share(sets, time);
    if (sets->is_freeing_strays) sets_upkeep_drop_strays(sets);
    has_more = sets_scrub_step(sets) || sets->is_freeing_strays;
    check_all(sets);
    guard_leave(sets);
    return has_more;
}

void
sets_set_limits(struct sets *sets, const struct sets_limits *limits,
                struct sets_time time)
{
    guard_share(sets, time);
    sets->has_heard |= limits->is_sloppy != sets->sloppy.limits.is_sloppy ||
                       limits->wait_ms != sets->sloppy.limits.wait_ms;
    sets->sloppy.limits = *limits;
    sets->status.wait_ms = limits->wait_ms;
    sets->status.may_have_forks = limits->may_have_forks;
    sets->sloppy.hint_store.max_bytes = limits->hints_max_bytes;
    guard_leave(sets);
}

void
sets_note_delay(struct sets *sets, int64_t now_ms)
{
    sets->status.disturbed_ms = now_ms;
}

void
sets_note_busy(struct sets *sets, int64_t now_ms)
{
    sets->status.busy_ms = sets->status.disturbed_ms = now_ms;
}

uint64_t
sets_take_workers_to_wake(struct sets *sets)
{
    if (atomic_load_explicit(&sets->workers_to_wake, memory_order_relaxed) == 0)
        return 0;
    return atomic_exchange(&sets->workers_to_wake, 0);
}

/* ---- Stopping ---- */

void
sets_stop(struct sets *sets, bool is_stopping, struct sets_time time)
{
    guard_enter(sets, time);
    sets->is_stopping = is_stopping;
    refresh_all(sets);
    guard_leave(sets);
}

bool
sets_may_stop(struct sets *sets,
              bool (*stays)(const void *context, uint32_t node),
              const void *context)
{
    const struct local_set *local;
    bool may_stop = true;

    lock_take(&sets->lock);
    for (uint32_t at = 0; may_stop && (local = sets_next_local(sets, &at));) {
        if (local->is_handed_over || rset_may_stop(local->log)) continue;
        for (uint32_t i = 0; i < local->set->member_count; i++) {
            if (i != local->self && stays(context, local->set->members[i]))
                may_stop = false;
        }
    }
    may_stop &= sets->time.now_ms >= sets->sloppy.hints.busy_until_ms &&
                sets->time.now_ms >= sets->sloppy.keys.busy_until_ms;
    lock_drop(&sets->lock);
    return may_stop;
}

bool
sets_is_last_holder(struct sets *sets)
{
    const struct local_set *local;
    bool is_last = false;

    lock_take(&sets->lock);
    for (uint32_t at = 0; !is_last && (local = sets_next_local(sets, &at));)
        is_last = !local->is_handed_over &&
                  rset_is_last_holder(local->log, local_set_silent(local));
    lock_drop(&sets->lock);
    return is_last;
}

/* For each set: u64 id | bytes checkpoint. */
void
sets_write_stopped(struct sets *sets, struct buf *out)
{
    const struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        sets->changes.used = 0;
        rset_checkpoint_stop(local->log, &sets->changes);
        wire_put_u64(out, local->set->id);
        wire_put_bytes(out, buf_bytes(&sets->changes));
    }
}

/* ---- State ---- */

void
sets_prefetch(const struct sets *sets, uint32_t slot)
{
    PREFETCH(&sets->ids[slot]);
    PREFETCH(&sets->primaries[slot]);
}

uint64_t
sets_id(const struct sets *sets, uint32_t slot)
{
    return atomic_load_explicit(&sets->ids[slot], memory_order_relaxed);
}

static uint32_t
published(const struct sets *sets, uint32_t slot)
{
    return atomic_load_explicit(&sets->primaries[slot], memory_order_relaxed);
}

uint32_t
sets_primary(const struct sets *sets, uint32_t slot)
{
    return published(sets, slot) % RING_NUMBERS;
}

bool
sets_is_ordered(const struct sets *sets, uint32_t slot)
{
    return published(sets, slot) & SLOT_IS_ORDERED;
}

bool
sets_is_waiting(const struct sets *sets, uint32_t slot)
{
    return published(sets, slot) & SLOT_IS_WAITING;
}

bool
sets_may_evict(const struct sets *sets, uint32_t slot)
{
    return (published(sets, slot) & SLOT_IS_FORKED) ||
           sets_primary(sets, slot) == sets->self;
}

const struct sets_status *
sets_status(const struct sets *sets)
{
    return &sets->status;
}
