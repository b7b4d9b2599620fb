/*
 * What worker 0 does now and then: applies settings, saves the ceiling, tells
 * the others of this node's load.
 *
 * The ceiling is a stamp above all that were minted and promised in this life.
 * The next life begins above it, so it is close: three seconds ahead of the
 * stamps' time, and saved again when half of that is used, by another thread;
 * not for ever only because time passes. A stamp that has passed it is saved
 * before anybody hears of it: at the end of the turn, before the links' output.
 */
#include "node/inside.h"
#include "node/reports/timing.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "cluster/member/heirs.h"
#include "cluster/replication/host/sets.h"
#include "cluster/replication/host/summary.h"
#include "node/evict.h"
#include "node/messages/debts_file.h"
#include "node/overfull.h"
#include "node/services/autoscale/scaler.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/floor.h"
#include "node/services/settings/pinned.h"
#include "node/services/settings/primaries.h"
#include "node/services/settings/quorums.h"
#include "node/sets_host.h"
#include "storage/store/folding.h"
#include "storage/store/stamp_time.h"

#include <string.h>

enum {
    CEILING_ABOVE_MS = 1000,     /* saved so far above what was minted */
    CEILING_LEAST_MS = 1500,     /* saved anew when less is left */
    CEILING_KEPT_MS = 30 * 1000, /* also without writes, after the last one */
    LOAD_MS = 1000,
    HELD_MS = 10 * 1000, /* a copy is not under way for longer, and no load */
    HINTS_SHARE = 10,    /* of maxmemory, unless hints-max-bytes is set */
};

/* ---- the ceiling ---- */

static struct stamp
stamp_at(int64_t wall_ms)
{
    return stamp_next(STAMP_NEVER, wall_ms, 0);
}

/* Without bound from above, repeated lives could carry it ever further. */
static void
save_ceiling(struct ring *ring, struct stamp noted, int64_t wall_ms)
{
    const struct node_effects *effects = &ring->node->effects;
    int64_t noted_ms = stamp_wall_ms(noted), ceiling_ms, mark_ms;
    struct stamp ceiling;
    char bytes[8];
    uint32_t i;

    ceiling_ms = wall_ms + CEILING_AHEAD_MS;
    if (ceiling_ms < noted_ms + CEILING_ABOVE_MS)
        ceiling_ms = noted_ms + CEILING_ABOVE_MS;
    mark_ms = ceiling_ms - CEILING_LEAST_MS;
    if (mark_ms < noted_ms + CEILING_ABOVE_MS / 2)
        mark_ms = noted_ms + CEILING_ABOVE_MS / 2;
    ceiling = stamp_at(ceiling_ms);
    for (i = 0; i < 8; i++)
        bytes[i] = (char)(ceiling.bits >> (8 * i) & 255);
    /* if it cannot be kept, which the log says, clients are still served */
    (void)effects->save(effects->self, NODE_FILE_CEILING, bytes_of(bytes, 8));
    atomic_store(&ring->ceiling, ceiling.bits);
    atomic_store(&ring->ceiling_mark, stamp_at(mark_ms).bits);
    store_watch_stamps(ring->node->shared.store, stamp_at(mark_ms));
}

/* Who has written a moment ago may write again, and is not to wait then. */
static bool
is_save_due(const struct ring *ring, struct stamp noted, int64_t wall_ms)
{
    uint64_t mark = atomic_load(&ring->ceiling_mark);

    return noted.bits > mark ||
           (stamp_wall_ms(noted) + CEILING_KEPT_MS > wall_ms &&
            stamp_at(wall_ms).bits > mark);
}

void
node_save(struct node *node, int64_t wall_ms)
{
    struct ring *ring = node->ring;
    struct stamp noted;

    atomic_store(&ring->is_save_asked, false);
    lock_take(&ring->ceiling_lock);
    ring_time_save_lead(node);
    noted = store_noted(node->shared.store);
    wall_ms = stamp_time_ms(node->shared.store, wall_ms);
    if (is_save_due(ring, noted, wall_ms)) save_ceiling(ring, noted, wall_ms);
    debts_file_save(node->shared.hub, &node->effects);
    lock_drop(&ring->ceiling_lock);
}

static void
save_soon(struct node *node)
{
    if (!atomic_exchange(&node->ring->is_save_asked, true))
        node->effects.save_soon(node->effects.self);
}

/* A disk may take its time. Clients wait for it only if it takes longer than
 * was left below the ceiling. */
void
upkeep_ceiling(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct stamp noted = store_noted(worker->node->shared.store);

    if (UNLIKELY(atomic_load(&worker->node->shared.hub_signals.must_save)))
        save_soon(worker->node);
    if (noted.bits <= atomic_load(&ring->ceiling_mark)) return;
    if (noted.bits >= atomic_load(&ring->ceiling)) {
        node_save(worker->node, worker->env->wall_ms);
    } else {
        save_soon(worker->node);
    }
}

/* ---- facts ---- */

/* The copies of this member are not older, as far as it is known here. What it
 * was given after it told its load was younger than HELD_MS then. */
static uint64_t
bound_of(const struct member_view *view, const struct cmd_env *env)
{
    int64_t told_ms;

    if (view->told_ms == INT64_MIN) return 0;
    told_ms = stamp_time_ms(env->shared->store, env->wall_ms) -
              (env->now_ms - view->told_ms);
    return min_u64(view->facts->oldest_held, stamp_at(told_ms - HELD_MS).bits);
}

/* Tombstones below it have no older copy anywhere outside their owners. */
static void
set_purge_bound(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    uint64_t bound = sets_status(ring->sets)->committed_through;
    uint64_t in_reach = bound;
    struct member_view view;
    uint32_t count, i;

    if (!ring->is_joined) return;
    ring_enter(worker);
    count = members_count(ring->members);
    for (i = 0; i < count; i++) {
        if (!members_at(ring->members, i, &view) || view.is_self ||
            view.number == 0 || view.health == MEMBER_REMOVED) {
            continue;
        }
        bound = min_u64(bound, bound_of(&view, worker->env));
        if (ring_view_health(ring->view, view.number) & PEER_REACHABLE)
            in_reach = min_u64(in_reach, bound_of(&view, worker->env));
    }
    ring_leave(worker);
    ring->sets_committed_through.bits = bound;
    sets_host_note_handoffs(worker, (struct stamp){in_reach});
    if (!floor_is_awaited(ring))
        folding_set_bounds(ring->node->shared.store, (struct stamp){bound},
                           worker->env->wall_ms);
    /* Each set's own horizon decides. */
    store_set_purge_bound(ring->node->shared.store, (struct stamp){UINT64_MAX});
}

/* Return true if this node reaches no majority, so that it may miss reads. */
static bool
is_cut_off(const struct worker *worker)
{
    const struct bus *bus = worker->bus;
    int32_t lead = 1;

    for (uint32_t i = 0; i < bus->peer_count; i++) {
        const struct bus_peer *peer = bus->peers[i];

        if (peer->number != 0 && !peer->is_gone) lead += peer->is_up ? 1 : -1;
    }
    return lead <= 0;
}

static void
publish_load(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct ring_view *view = ring->view;
    struct member_facts load = {.oldest_held =
                                    sets_status(ring->sets)->committed_through};
    int64_t since_ms = worker->env->now_ms - ring->load_ms;
    struct store_stats stats;
    uint64_t commands = 0;
    uint32_t i;

    if (since_ms < LOAD_MS) return;
    for (i = 0; i < ring->node->worker_count; i++) {
        commands +=
            metric_get(&ring->node->workers[i].env->metrics.commands_processed);
    }
    load.keys = ring_key_count(ring);
    store_stats(ring->node->shared.store, &stats);
    load.memory_bytes = stats.used_bytes;
    /* CONFIG RESETSTAT restarts the counter. */
    if (commands < ring->load_commands) ring->load_commands = 0;
    load.ops_per_s =
        (commands - ring->load_commands) * 1000 / (uint64_t)since_ms;
    load.hint_count = sets_status(ring->sets)->hint_count;
    load.dirty_slots = summary_totals(ring->sets).dirty_slots;
    load.unsettled_slots = atomic_load(&view->unsettled);
    ring->load_commands = commands;
    ring->load_ms = worker->env->now_ms;
    ring_enter(worker);
    members_set_load(ring->members, &load);
    primaries_apply(ring);
    ring_leave(worker);
    set_purge_bound(worker);
    timing_confirm_time(worker, since_ms, &ring->confirmed_ms);
    evict_second(worker);
    scaler_second(worker, load.ops_per_s);
    overfull_second(worker);
    if (is_cut_off(worker)) store_forget_key_use(ring->node->shared.store);
}

/* What CONFIG SET may have changed in members. */
static void
read_paces(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    int64_t timeout_ms = ring_setting(ring, SETTING_NODE_TIMEOUT_MS);
    /* With a commit log, an empty node may only lack its volume. */
    bool has_heirs = ring_setting(ring, SETTING_REPLACE_LOST_MAJORITY) &&
                     !ring_setting(ring, SETTING_APPENDONLY);

    ring->node_timeout_ms = timeout_ms;
    ring_enter(worker);
    members_set_timeout(ring->members, timeout_ms);
    heirs_enable(ring->members, has_heirs);
    ring_leave(worker);
}

static void
read_datacenters(struct ring *ring)
{
    int64_t scope = SCOPE_ALL + ring_setting(ring, SETTING_SCOPE);
    char *name =
        settings_text(ring->node->shared.settings, SETTING_HOME_DATACENTER);
    uint64_t home =
        strcmp(name, "none") != 0 ? ring_name_hash(bytes_str(name)) : 0;

    mem_free(name);
    atomic_store(&ring->view->scope, (uint8_t)scope);
    if (atomic_exchange(&ring->home_dc, home) == home) return;
    atomic_store(&ring->is_changed, true); /* members' PEER_AWAY follows */
}

/* And in what workers share. */
static void
read_settings(struct ring *ring)
{
    struct ring_view *view = ring->view;
    const struct settings *settings = ring->node->shared.settings;
    bool keeps_siblings =
        ring_setting(ring, SETTING_CONFLICT_POLICY) == CONFLICT_SIBLINGS;
    int64_t hints_bytes = ring_setting(ring, SETTING_HINTS_MAX_BYTES);
    int64_t max_bytes = settings_int(settings, SETTING_MAXMEMORY);

    quorums_apply(ring);
    atomic_store(&view->is_strict,
                 ring_setting(ring, SETTING_QUORUM_MODE) == QUORUM_STRICT);
    read_datacenters(ring);
    store_keep_siblings(view->store, keeps_siblings);
    if (hints_bytes <= 0) hints_bytes = max_bytes / HINTS_SHARE;
    if (hints_bytes > 0)
        atomic_store(&view->hints_max_bytes, (uint64_t)hints_bytes);
}

void
upkeep_start(struct ring *ring, const struct node_config *config)
{
    ring->past = config->ring->ceiling;
    atomic_store(&ring->ceiling, ring->past.bits);
    atomic_store(&ring->ceiling_mark, ring->past.bits);
    store_watch_stamps(ring->node->shared.store, ring->past);
    store_set_node(ring->node->shared.store, config->store.node,
                   ring_life_ms(ring, config->store.wall_ms));
    agreed_start(ring);
    ring->node_timeout_ms = ring_setting(ring, SETTING_NODE_TIMEOUT_MS);
    read_settings(ring);
}

void
upkeep_take_settings(struct worker *worker)
{
    if (agreed_take(worker)) pinned_refresh(worker);
    read_settings(worker->node->ring);
}

void
node_publish_settings(struct node *node)
{
    if (node->ring != NULL && !atomic_load(&node->shared.is_loading))
        upkeep_take_settings(&node->workers[0]);
}

void
upkeep_settings(struct worker *worker)
{
    struct ring *ring = worker->node->ring;

    if (!atomic_load(&ring->node->shared.is_loading))
        upkeep_take_settings(worker);
    else
        read_settings(ring);
    read_paces(worker);
}

void
upkeep_tick(struct worker *worker)
{
    struct ring *ring = worker->node->ring;

    publish_load(worker);
    if (ring->time.lead_ms > ring->time.saved_lead_ms ||
        is_save_due(ring, store_noted(ring->node->shared.store),
                    ring_time_stamp_ms(worker)))
        save_soon(ring->node);
}
