/*
 * Stories of a node whose workers are in a long turn.
 */
#include "sim/stories/story.h"

#include "bus/busy.h"
#include "cluster/member/layout.h"
#include "cluster/member/ring_view.h"

enum { NODES = 3, STEP_MS = 10, SLOW_MS = 10 * 1000 };

static uint32_t
number_of(struct sim *sim, uint32_t node)
{
    return sim_ring_view(sim, node)->self;
}

static bool
reaches(struct sim *sim, uint32_t from, uint32_t to)
{
    return ring_view_health(sim_ring_view(sim, from), number_of(sim, to)) &
           PEER_REACHABLE;
}

static struct member_view
view_of(struct sim *sim, uint32_t from, uint32_t node)
{
    struct member_view view;

    cr_assert(
        members_by_number(sim_members(sim, from), number_of(sim, node), &view));
    return view;
}

/* Run, and require throughout that all nodes reach each other and are UP. */
static void
stays_whole(struct sim *sim, int64_t span_ms)
{
    int64_t ms;
    uint32_t from, to;

    for (ms = 0; ms < span_ms; ms += STEP_MS) {
        (void)sim_run_for(sim, STEP_MS);
        for (from = 0; from < NODES; from++) {
            for (to = 0; to < NODES; to++) {
                if (from == to || (reaches(sim, from, to) &&
                                   view_of(sim, from, to).health == MEMBER_UP))
                    continue;
                cr_fatal("%u lost %u after %lld ms", from, to, (long long)ms);
            }
        }
    }
}

static int64_t
time_to_lose(struct sim *sim, uint32_t from, uint32_t to)
{
    int64_t ms;

    for (ms = 0; reaches(sim, from, to) && ms < UP_MS; ms += STEP_MS)
        (void)sim_run_for(sim, STEP_MS);
    return ms;
}

CASE(ring_busy, a_busy_node_stays_reachable_and_off_probation)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1301);
    uint32_t round;

    for (round = 0; round < 4; round++) {
        set_keys(sim, round % NODES, 10, "v");
        sim_busy(sim, 1, sim_now_ms(sim) + SLOW_MS);
        stays_whole(sim, SLOW_MS + 4000);
    }
    cr_expect(not(view_of(sim, 1, 1).facts->is_on_probation));
    has_keys(sim, 1, 10, "v");
    sim_free(sim);
}

/* Picking tokens can take longer than any round of the vote may. */
CASE(ring_busy, a_leader_that_plans_slowly_still_admits_a_node)
{
    struct sim *sim = ring_with_spares(NODES + 1, NODES, 1307);
    uint32_t leader = 0, plans = 0;
    uint64_t epoch, ballot;

    while (number_of(sim, leader) != 1)
        leader++;
    epoch = members_epoch(sim_members(sim, leader));
    ballot = members_vote(sim_members(sim, leader))->promised;
    sim_start(sim, NODES);
    while (members_epoch(sim_members(sim, leader)) == epoch && plans < 8) {
        uint64_t promised = members_vote(sim_members(sim, leader))->promised;

        if (promised > ballot) {
            ballot = promised;
            plans++;
            sim_busy(sim, leader, sim_now_ms(sim) + 2 * SLOW_MS);
        }
        (void)sim_run_for(sim, 1);
    }
    cr_expect(eq(u32, plans, 1));
    becomes_quiet(sim, NODES + 1, UP_MS);
    sim_free(sim);
}

CASE(ring_busy, a_leader_that_stays_busy_retries_a_lost_round)
{
    struct sim *sim = ring_with_spares(NODES + 1, NODES, 1308);
    uint32_t leader = 0;
    uint64_t epoch, ballot;

    while (number_of(sim, leader) != 1)
        leader++;
    ballot = members_vote(sim_members(sim, leader))->promised;
    sim_start(sim, NODES);
    while (members_vote(sim_members(sim, leader))->promised <= ballot)
        (void)sim_run_for(sim, 1);
    epoch = members_epoch(sim_members(sim, leader));
    for (uint32_t node = 0; node <= NODES; node++) {
        if (node != leader) sim_reset_between(sim, leader, node);
    }
    for (uint32_t turn = 0; turn < 40; turn++) {
        sim_busy(sim, leader, sim_now_ms(sim) + 500);
        (void)sim_run_for(sim, 501);
    }
    cr_expect(gt(u64, members_epoch(sim_members(sim, leader)), epoch));
    becomes_quiet(sim, NODES + 1, UP_MS);
    sim_free(sim);
}

CASE(ring_busy, a_write_waits_for_its_busy_primary)
{
    struct sim *sim = ring_of(&STRICT, NODES, 1306);
    uint32_t primary = primary_of(sim, 0, NODES, "k");
    uint32_t other = (primary + 1) % NODES;

    SAYS(sim, other, "INCR k", ":1\r\n");
    sim_busy(sim, primary, sim_now_ms(sim) + 3500);
    SAYS(sim, other, "GET k", "$1\r\n1\r\n");
    cr_expect(sim_is_paused(sim, primary), "a read does not wait");
    SAYS(sim, other, "INCR k", ":2\r\n");
    cr_expect(eq(u32, primary_of(sim, other, NODES, "k"), primary));
    sim_free(sim);
}

CASE(ring_busy, a_node_without_a_link_to_it_does_not_suspect_it)
{
    struct sim *sim = ring_of(&STRICT, 5, 1302);
    struct member_stats before, after;
    uint64_t estimate;

    sim_partition(sim, 1u << 0, 1u << 1);
    (void)sim_run_for(sim, SLOW_MS);
    members_stats(sim_members(sim, 0), &before);
    sim_busy(sim, 1, sim_now_ms(sim) + SLOW_MS);
    (void)sim_run_for(sim, SLOW_MS);
    members_stats(sim_members(sim, 0), &after);
    cr_expect(eq(u64, after.suspicions, before.suspicions));
    /* The estimate that others spread has not passed the true heartbeat. */
    estimate = view_of(sim, 2, 1).heartbeat;
    (void)sim_run_for(sim, 1);
    cr_expect(le(u64, estimate, view_of(sim, 1, 1).heartbeat));
    sim_free(sim);
}

CASE(ring_busy, a_busy_node_that_freezes_is_lost_at_once)
{
    struct sim *sim = ring_of(&STRICT, NODES, 1303);

    sim_busy(sim, 1, sim_now_ms(sim) + UP_MS);
    stays_whole(sim, SLOW_MS);
    sim_pause(sim, 1, sim_now_ms(sim) + UP_MS);
    cr_expect(
        le(i64, time_to_lose(sim, 0, 1), LINK_PING_MS + LINK_SILENT_MS + 150));
    sim_free(sim);
}

CASE(ring_busy, a_stuck_node_is_lost_and_declared_down)
{
    struct sim *sim = ring_of(&STRICT, NODES, 1304);

    sim_busy(sim, 1, sim_now_ms(sim) + BUSY_STUCK_MS + SLOW_MS);
    stays_whole(sim, BUSY_STUCK_MS);
    cr_expect(le(i64, time_to_lose(sim, 0, 1), 1000));
    (void)sim_run_for(sim, 7000);
    cr_expect(view_of(sim, 0, 1).health == MEMBER_DOWN);
    becomes_quiet(sim, NODES, QUIET_MS);
    sim_free(sim);
}

/* Its frames still arrive, but it cannot hear the peer. */
CASE(ring_busy, long_turns_do_not_hide_a_one_way_partition)
{
    struct sim *sim = ring_of(&STRICT, NODES, 1305);
    uint32_t turns;

    sim_cut(sim, 0, 1, true);
    for (turns = 0; turns < 100 && reaches(sim, 0, 1); turns++) {
        sim_busy(sim, 1, sim_now_ms(sim) + 140);
        (void)sim_run_for(sim, 150);
    }
    cr_expect(
        le(u32, turns * 150, LINK_IDLE_PING_MS + 2 * LINK_SILENT_MS + 300));
    sim_free(sim);
}
