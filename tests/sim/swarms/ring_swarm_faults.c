/*
 * The faults and membership changes of ring_swarm.
 *
 * At most one memory is lost before the ring is settled again, as W = 2 copies
 * promise no more. One that is in the node's log is not lost; then all may be
 * down at once. All other faults come together as they like.
 */
#include "sim/swarms/ring_swarm.h"

#include "cluster/member/layout.h"
#include "cluster/replication/host/sets.h"
#include "sim/inside.h"
#include "storage/log/room.h"

#include <stdio.h>

static void
say(const struct world *world, const char *what, uint32_t node)
{
    if (world->probes != NULL) probes_note_fault(world->probes);
    if (world->is_noisy) {
        printf("%8lld ms  ---- %s %u\n", (long long)sim_now_ms(world->sim),
               what, node);
    }
}

/* A hint may be one of the W copies of a write. */
static bool
has_hints(const struct world *world, uint32_t node)
{
    return sim_is_up(world->sim, node) &&
           sets_status(sim_sets(world->sim, node))->hint_count > 0;
}

/* The node comes back with all that it has acknowledged: its process ended, or
 * it lost power and acknowledges nothing that is not on disk. */
static bool
keeps_memory(const struct world *world, bool is_silent)
{
    return world->with.logs &&
           (!is_silent || world->plan.policy == LOG_SYNC_ALWAYS);
}

static void
crash_one(struct world *world, uint32_t node, bool is_silent)
{
    say(world, is_silent ? "crash, silently" : "crash", node);
    if (!is_silent && (sim_life(world->sim, node) + node) % 2 == 0) {
        sim_exit(world->sim, node);
    } else {
        sim_crash(world->sim, node, is_silent);
    }
    world->back_ms[node] =
        sim_now_ms(world->sim) + 100 + (int64_t)rng_below(&world->dice, 15000);
}

static void
crash(struct world *world, struct totals *totals)
{
    uint32_t node = (uint32_t)rng_below(&world->dice, world->present);
    bool is_silent = rng_below(&world->dice, 2) == 0;
    bool is_kept = keeps_memory(world, is_silent);

    if (!is_kept && (!world->may_lose || world->with.hints)) return;
    if (!sim_is_up(world->sim, node)) return;
    totals->faults[LOST_HINTS] += !is_kept && has_hints(world, node);
    crash_one(world, node, is_silent);
    if (!is_kept) world->may_lose = false;
    totals->faults[is_kept ? KEPT : is_silent ? LOST_SILENTLY : LOST_TOLD]++;
}

/* Return the nodes of the data centre that `node` is in, as bits. */
static uint32_t
datacenter_of(const struct world *world, uint32_t node)
{
    uint32_t step = world->plan.datacenters, nodes = 0, i;

    for (i = node % step; i < world->plan.nodes; i += step)
        nodes |= 1u << i;
    return nodes;
}

/* Crash the whole ring, or one data centre. */
static void
crash_all(struct world *world, struct totals *totals)
{
    bool is_silent = rng_below(&world->dice, 2) == 0;
    uint32_t nodes = UINT32_MAX, i;

    if (!keeps_memory(world, is_silent)) return;
    if (world->with.datacenters)
        nodes = datacenter_of(
            world, (uint32_t)rng_below(&world->dice, world->present));
    for (i = 0; i < world->present; i++) {
        if (sim_is_up(world->sim, i) && (nodes >> i & 1))
            crash_one(world, i, is_silent);
    }
    totals->faults[ALL_DOWN]++;
}

static void
pause_one(struct world *world, struct totals *totals)
{
    uint32_t node = (uint32_t)rng_below(&world->dice, world->present);
    int64_t ms = (int64_t)rng_below(&world->dice, 2) == 0 ? 1000 : 30000;

    if (!sim_is_up(world->sim, node) || sim_is_paused(world->sim, node)) return;
    say(world, "pause", node);
    sim_pause(world->sim, node,
              sim_now_ms(world->sim) + 1 +
                  (int64_t)rng_below(&world->dice, (uint64_t)ms));
    totals->faults[ms > 1000 ? PAUSE_LONG : PAUSE_SHORT]++;
}

static void
cut(struct world *world, struct totals *totals)
{
    uint32_t all = (1u << world->plan.nodes) - 1;
    uint32_t one = 1 + (uint32_t)rng_below(&world->dice, all);
    uint32_t a = (uint32_t)rng_below(&world->dice, world->plan.nodes);
    uint32_t b = (uint32_t)rng_below(&world->dice, world->plan.nodes);
    uint32_t which = CUT_HALVES + (uint32_t)rng_below(&world->dice, 4);

    if (world->heal_ms != 0) return;
    /* maps merge only where both sides have a quorum */
    if (world->with.types && world->plan.nodes > 3 && b > 1) {
        which = CUT_HALVES;
        one = 1u << a | 1u << (a + b) % world->plan.nodes;
    }
    if (world->with.hints && world->may_lose) {
        which = CUT_HALVES;
        one = 1u << a | 1u << (a != b ? b : (a + 1) % world->plan.nodes);
    }
    if (world->with.datacenters && b % 3 != 0) {
        which = CUT_HALVES;
        one = datacenter_of(world, a);
    }
    if (which == CUT_ONE_WAY && a == b) return;
    if (which == CUT_PAIR && a == b) return;
    switch (which) {
    case CUT_HALVES:
        if (world->probes != NULL && b % 2 == 0) {
            say(world, "bridged by", a);
            all &= ~(1u << a);
            one &= all;
        }
        say(world, "partition, one side is", one);
        sim_partition(world->sim, one, all & ~one);
        break;
    case CUT_ONE:
        say(world, "isolate", a);
        sim_partition(world->sim, 1u << a, all & ~(1u << a));
        break;
    case CUT_PAIR: /* all else see both */
        say(world, "cut between", a * 10 + b);
        sim_partition(world->sim, 1u << a, 1u << b & ~(1u << a));
        break;
    case CUT_ONE_WAY:
        say(world, "cut from, to", a * 10 + b);
        sim_cut(world->sim, a, b, true);
        break;
    }
    world->heal_ms =
        sim_now_ms(world->sim) + 200 + (int64_t)rng_below(&world->dice, 12000);
    totals->faults[which]++;
}

static void
jump(struct world *world, struct totals *totals)
{
    uint32_t node = (uint32_t)rng_below(&world->dice, world->present);
    int64_t most = rng_below(&world->dice, 2) == 0 ? 400 : 60 * 1000;

    if (!world->plan.has_jumps) return;
    say(world, "clock jump", node);
    if (!world->plan.keeps_jumps)
        sim_clock_jump(world->sim, world->wrong_clock, -world->wrong_by_ms);
    world->wrong_clock = node;
    world->wrong_by_ms =
        (int64_t)rng_below(&world->dice, (uint64_t)most * 2) - most;
    sim_clock_jump(world->sim, node, world->wrong_by_ms);
    totals->faults[most > 400 ? JUMP_LARGE : JUMP_SMALL]++;
}

static void
reset(struct world *world, struct totals *totals)
{
    say(world, "reset", 0);
    sim_reset_one(world->sim);
    totals->faults[RESET]++;
}

void
faults_inject(struct world *world, struct totals *totals)
{
    if (world->with.logs &&
        rng_below(&world->dice, world->with.datacenters ? 5 : 20) == 0) {
        crash_all(world, totals);
        return;
    }
    switch (rng_below(&world->dice, 8)) {
    case 0:
    case 1: crash(world, totals); break;
    case 2: pause_one(world, totals); break;
    case 3:
    case 4: cut(world, totals); break;
    case 5:
    case 6: reset(world, totals); break;
    case 7: jump(world, totals); break;
    }
}

void
faults_wipe_hints(struct world *world, struct totals *totals)
{
    uint32_t node = (uint32_t)rng_below(&world->dice, world->present);

    if (!world->may_lose || rng_below(&world->dice, 4) != 0) return;
    if (!has_hints(world, node)) {
        cut(world, totals);
        return;
    }
    say(world, "wipe the hints of", node);
    crash_one(world, node, rng_below(&world->dice, 2) == 0);
    log_node_wipe(world->sim, node);
    world->may_lose = false;
    totals->faults[LOST_HINTS]++;
}

void
faults_change_votes(struct world *world)
{
    static const char *const lines[] = {
        "CONFIG SET only-home-votes no\r\n",
        "CONFIG SET only-home-votes yes home-datacenter dc1\r\n",
        "CONFIG SET only-home-votes yes home-datacenter dc2\r\n"};
    uint32_t node = (uint32_t)rng_below(&world->dice, world->present);
    uint32_t which = (uint32_t)rng_below(&world->dice, 200);

    if (which >= ARRAY_LEN(lines) || !world->plan.has_faults) return;
    /* A node that has yet to join would keep the value to itself. */
    if (!sim_is_up(world->sim, node) ||
        members_self_number(sim_members(world->sim, node)) == 0 ||
        sim_ring_view(world->sim, node)->is_alone)
        return;
    say(world, "change the votes, to", which);
    sim_say(world->sim, node, 0, lines[which]);
}

void
faults_join(struct world *world, struct totals *totals)
{
    say(world, "join", world->present);
    sim_start(world->sim, world->present++);
    totals->faults[JOIN]++;
}

void
faults_wipe(struct world *world, uint32_t node, bool keeps_id)
{
    say(world, "wipe", node);
    crash_one(world, node, false);
    (keeps_id ? log_node_wipe : sim_wipe)(world->sim, node);
    world->may_lose = false;
}

/* The clients write little, so padding uses up the segments that the log has.
 */
static void
fill_disk(struct sim *sim, uint32_t node)
{
    static const char zeros[2048];
    const struct log_frame pad = {.kind = LOG_KIND_PAD,
                                  .payload = bytes_of(zeros, sizeof(zeros))};
    struct log *log = sim_log(sim, node);

    if (!sim_is_up(sim, node) || log == NULL || sim_is_paused(sim, node))
        return;
    sim_disk(sim, node)->room_bytes = DISK_NO_ROOM;
    while (log_may_grow(log) && log_fits(log, sizeof(zeros)))
        (void)log_append(log, &pad, NULL, 0);
    log_node_kick(sim, node);
}

void
faults_keep_disks_full(struct world *world, bool at_once)
{
    for (uint32_t i = 0; i < world->present; i++) {
        if (world->full_until_ms[i] == 0) continue;
        if (!at_once && sim_now_ms(world->sim) < world->full_until_ms[i]) {
            fill_disk(world->sim, i);
            continue;
        }
        say(world, "free the disk of", i);
        world->full_until_ms[i] = 0;
        if (sim_disk(world->sim, i) != NULL)
            sim_disk(world->sim, i)->room_bytes = 0;
    }
}

static void
begin_full_disk(struct world *world, uint32_t node, struct totals *totals)
{
    say(world, "fill the disk of", node);
    world->full_until_ms[node] =
        sim_now_ms(world->sim) + 2000 + (int64_t)rng_below(&world->dice, 40000);
    totals->faults[FULL_DISK]++;
}

/* Each node gets its new rack at its next start. */
static void
edit_racks(struct world *world, struct totals *totals)
{
    world->ring->racks = 2 + (uint32_t)rng_below(&world->dice, 3);
    say(world, "edit the racks, to", world->ring->racks);
    world->has_edited_racks = true;
    totals->faults[RACK_EDIT]++;
}

/* Return true if the ring became quiet in that era or a later one. */
static bool
await_era(struct world *world, uint32_t era)
{
    for (int64_t waited_ms = 0; waited_ms < 120000; waited_ms += 100) {
        if (check_is_steady(world->sim, world->present, NULL) &&
            members_era(sim_members(world->sim, 0)) >= era)
            return true;
        (void)sim_run_for(world->sim, 100);
        faults_recycle_removed(world, true);
    }
    return false;
}

/* Replace a node. Once its number is freed, its old files run for a while in
 * place of its successor. They must exit as removed. */
static void
return_from_old_files(struct world *world, uint32_t node)
{
    struct sim *sim = world->sim;
    uint32_t era = members_era(sim_members(sim, node));
    struct sim_files *old, *heir;

    say(world, "exile", node);
    world->has_exiled = true;
    crash_one(world, node, false);
    old = sim_take_files(sim, node);
    sim_start(sim, node);
    /* On a slow link, the clients can keep a follower behind all the time. */
    if (!await_era(world, era + 1) && members_era(sim_members(sim, 0)) <= era)
        verdict_add(&world->verdict, "the ring frees no numbers");
    crash_one(world, node, false);
    heir = sim_take_files(sim, node);
    say(world, "return from old files", node);
    sim_put_files(sim, node, old);
    sim_start(sim, node);
    for (int64_t waited_ms = 0;
         !members_self_is_removed(sim_members(sim, node)); waited_ms += 100) {
        if (waited_ms > 60000) {
            verdict_add(&world->verdict, "a forgotten node stays");
            break;
        }
        (void)sim_run_for(sim, 100);
    }
    crash_one(world, node, false);
    sim_put_files(sim, node, heir);
    sim_start(sim, node);
    world->may_lose = false;
}

/* Numbers are freed only in a ring without faults, so end those first. */
static void
exile(struct world *world, uint32_t node)
{
    faults_keep_disks_full(world, true);
    faults_end(world, true);
    if (await_era(world, 0)) return_from_old_files(world, node);
}

static bool
is_draining(const struct world *world, uint32_t node)
{
    const struct members *members =
        sim_is_up(world->sim, node) ? sim_members(world->sim, node) : NULL;
    const struct layout *layout =
        members != NULL ? members_layout(members) : NULL;
    const struct layout_member *own =
        layout != NULL ? layout_find(layout, members_self_number(members))
                       : NULL;

    return own != NULL && own->is_active && own->target.token_count == 0;
}

/* For so long that the change can end without it. */
static void
lose_leaver(struct world *world, uint32_t node, struct totals *totals)
{
    int64_t until_ms =
        sim_now_ms(world->sim) + 8000 + (int64_t)rng_below(&world->dice, 12000);
    bool is_kept = keeps_memory(world, false);

    if ((is_kept || world->may_lose) && rng_below(&world->dice, 2) == 0) {
        crash_one(world, node, false);
        world->back_ms[node] = until_ms;
        if (!is_kept) world->may_lose = false;
    } else if (world->heal_ms == 0) {
        say(world, "isolate the leaver", node);
        sim_partition(world->sim, 1u << node,
                      ((1u << world->plan.nodes) - 1) & ~(1u << node));
        world->heal_ms = until_ms;
    } else {
        return;
    }
    totals->faults[LEAVER_LOST]++;
}

void
faults_change_members(struct world *world, struct totals *totals)
{
    uint32_t node = (uint32_t)rng_below(&world->dice, world->present);

    if (world->with.logs && rng_below(&world->dice, 200) == 0)
        begin_full_disk(world, node, totals);
    if (world->ring->frees_numbers && !world->has_exiled &&
        !world->plan.heals_itself && rng_below(&world->dice, 300) == 0)
        exile(world, node);
    if (world->plan.has_faults && is_draining(world, node) &&
        rng_below(&world->dice, 4) == 0)
        lose_leaver(world, node, totals);
    if (rng_below(&world->dice, 300) == 0) edit_racks(world, totals);
    if (rng_below(&world->dice, 10) == 0)
        totals->faults[CHANGE] +=
            churn_propose(&world->churn, &world->may_lose);
    if (rng_below(&world->dice, 150) != 0 || !world->may_lose ||
        !sim_is_up(world->sim, node))
        return;
    faults_wipe(world, node, false);
    totals->faults[WIPED]++;
}

void
faults_recycle_removed(struct world *world, bool at_once)
{
    uint32_t i;

    churn_check(&world->churn);
    for (i = 0; i < world->present; i++) {
        if (!sim_is_up(world->sim, i) ||
            !members_self_is_removed(sim_members(world->sim, i)))
            continue;
        say(world, "removed", i);
        crash_one(world, i, false);
        sim_wipe(world->sim, i);
        if (at_once) sim_start(world->sim, i);
        world->recycled++;
    }
}

void
faults_end(struct world *world, bool at_once)
{
    int64_t now_ms = sim_now_ms(world->sim);
    uint32_t i;

    for (i = 0; i < world->present; i++) {
        if (sim_is_up(world->sim, i)) continue;
        if (!at_once && world->back_ms[i] > now_ms) continue;
        say(world, "start", i);
        if (world->with.large) {
            large_start(world, i);
        } else {
            sim_start(world->sim, i);
        }
    }
    if (world->heal_ms != 0 && (at_once || world->heal_ms <= now_ms)) {
        say(world, "heal", 0);
        sim_heal(world->sim);
        world->heal_ms = 0;
    }
    if (!world->may_lose && !world->plan.writes_alone &&
        !world->plan.heals_itself)
        world->may_lose = check_is_quiet(world->sim, world->present, NULL);
}
