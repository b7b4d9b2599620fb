/*
 * The ring's time (src/node/time/README). clock_swarm.c has the common cases.
 */
#include "cluster/replication/host/lean/lean_state.h"
#include "cluster/replication/host/state.h"
#include "node/inside.h"
#include "sim/drift.h"
#include "sim/inside.h"
#include "sim/stories/story.h"
#include "storage/store/shed.h"

#include <stdio.h>
#include <stdlib.h>

#define OK "+OK\r\n"
#define NIL "$-1\r\n"
#define VALUE "$1\r\nv\r\n"
#define HOUR_MS INT64_C(3600000)

enum { SKEW_MS = 500 };

static int64_t
error_ms(struct sim *sim, uint32_t node)
{
    return sim_wall_ms(sim, node) - sim_true_ms(sim);
}

static int64_t
lead_ms(struct sim *sim, uint32_t node)
{
    return sim_node(sim, node)->ring->time.lead_ms;
}

/* Every node that is up has a time this far from the right one. */
static void
all_are_off_by(struct sim *sim, int64_t ms)
{
    for (uint32_t node = 0; node < sim->config.nodes; node++)
        cr_assert(
            !sim_is_up(sim, node) || llabs(error_ms(sim, node) - ms) <= SKEW_MS,
            "node %u is off by %lld ms", node, (long long)error_ms(sim, node));
}

static void
step_hosts(struct sim *sim, uint32_t count, int64_t by_ms)
{
    for (uint32_t node = 0; node < count; node++)
        sim_clock_jump(sim, node, by_ms);
    (void)sim_run_for(sim, 2500);
}

static struct sim *
ring_with_session(uint64_t seed)
{
    struct sim *sim = ring_with_logs(&SLOPPY, 3, seed, &QUICK);

    SAYS(sim, 0, "SET session v EX 3600", OK);
    return sim;
}

static void
stop_all(struct sim *sim)
{
    (void)sim_run_for(sim, 100);
    for (uint32_t node = 0; node < sim->config.nodes; node++) {
        if (sim_is_up(sim, node)) sim_exit(sim, node);
    }
}

CASE(ring_clocks, the_ring_follows_a_majority_and_no_fewer)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 1);

    step_hosts(sim, 2, HOUR_MS);
    all_are_off_by(sim, 0);
    sim_clock_jump(sim, 2, -HOUR_MS);
    (void)sim_run_for(sim, 5000);
    all_are_off_by(sim, 0);
    sim_clock_jump(sim, 2, 2 * HOUR_MS);
    (void)sim_run_for(sim, 2000);
    all_are_off_by(sim, HOUR_MS);
    sim_free(sim);
}

CASE(ring_clocks, a_single_node_follows_its_host_and_a_joiner_follows_it)
{
    struct sim *sim = ring_with_spares(2, 1, 2);

    SAYS(sim, 0, "SET old v EX 60", OK);
    sim_clock_jump(sim, 0, HOUR_MS);
    SAYS(sim, 0, "GET old", NIL);
    sim_start(sim, 1);
    becomes_quiet(sim, 2, UP_MS);
    all_are_off_by(sim, HOUR_MS);
    sim_free(sim);
}

CASE(ring_clocks, a_new_ring_outvotes_any_of_its_founders)
{
    for (uint32_t wrong = 0; wrong < 3; wrong++) {
        struct sim *sim = sim_new(
            &(struct sim_config){.seed = 3, .nodes = 3, .ring = &SLOPPY});

        sim_clock_jump(sim, wrong, 2 * HOUR_MS);
        becomes_quiet(sim, 3, UP_MS);
        all_are_off_by(sim, 0);
        cr_expect(eq(i64, lead_ms(sim, wrong), 0));
        sim_free(sim);
    }
}

CASE(ring_clocks,
     two_that_disagree_guess_the_earliest_time_since_their_last_run)
{
    struct sim *sim = ring_with_session(4);
    const int64_t errors_ms[] = {2 * HOUR_MS, -30000, 1000 - START_WALL_MS};

    for (size_t i = 0; i < ARRAY_LEN(errors_ms); i++) {
        stop_all(sim);
        sim_clock_jump(sim, 0, errors_ms[i]);
        sim_start(sim, 0);
        sim_start(sim, 1);
        SAYS_SOON(sim, 0, "GET session", VALUE);
        all_are_off_by(sim, 0);
        sim_clock_jump(sim, 0, -errors_ms[i]);
    }
    sim_free(sim);
}

/* Two of four are no majority. The slow clock is still after the last run. */
CASE(ring_clocks, two_that_agree_outweigh_an_earlier_guess)
{
    for (uint32_t is_cut = 0; is_cut < 2; is_cut++) {
        struct sim *sim = ring_with_logs(&SLOPPY, 4, 22, &QUICK);

        SAYS(sim, 0, "SET brief v EX 50", OK);
        stop_all(sim);
        (void)sim_run_for(sim, 60000);
        sim_clock_jump(sim, 0, -40000);
        if (is_cut) sim_partition(sim, 1, 6);
        for (uint32_t node = 0; node < 3; node++)
            sim_start(sim, node);
        (void)sim_run_for(sim, 5000);
        sim_heal(sim);
        (void)sim_run_for(sim, 5000);
        all_are_off_by(sim, 0);
        SAYS_SOON(sim, 0, "GET brief", NIL);
        sim_free(sim);
    }
}

CASE(ring_clocks, a_member_that_starts_alone_says_noquorum_and_expires_nothing)
{
    struct sim *sim = ring_with_session(5);

    SAYS(sim, 0, "HSET hash field v", ":1\r\n");
    SAYS(sim, 0, "HEXPIRE hash 3600 FIELDS 1 field", "*1\r\n:1\r\n");
    stop_all(sim);
    sim_clock_jump(sim, 0, 2 * HOUR_MS);
    sim_start(sim, 0);
    REFUSES(sim, 0, "GET session", "-NOQUORUM");
    REFUSES(sim, 0, "SET other v", "-NOQUORUM");
    (void)sim_run_for(sim, 5000);
    cr_expect(eq(u64, store_count(sim_store(sim, 0), 0), 2));
    sim_start(sim, 1);
    SAYS_SOON(sim, 0, "GET session", VALUE);
    SAYS(sim, 0, "HGET hash field", VALUE);
    SAYS(sim, 0, "SET other v", OK);
    all_are_off_by(sim, 0);
    cr_expect(eq(i64, lead_ms(sim, 0), 0));
    sim_free(sim);
}

CASE(ring_clocks, a_member_that_may_serve_alone_trusts_its_host)
{
    static const struct sim_ring ring = {
        .replicas = 2, .read_quorum = 1, .write_quorum = 1};
    struct sim *sim = ring_with_logs(&ring, 2, 6, &QUICK);

    stop_all(sim);
    sim_start(sim, 0);
    SAYS_SOON(sim, 0, "SET key v EX 60", OK);
    sim_clock_jump(sim, 1, HOUR_MS);
    sim_start(sim, 1);
    becomes_quiet(sim, 2, UP_MS);
    all_are_off_by(sim, 0);
    SAYS(sim, 1, "GET key", VALUE);
    stop_all(sim);
    sim_start(sim, 1); /* now the wrong one is first */
    (void)sim_run_for(sim, 5000);
    sim_start(sim, 0);
    becomes_quiet(sim, 2, UP_MS);
    all_are_off_by(sim, 0);
    SAYS(sim, 1, "GET key", VALUE);
    sim_free(sim);
}

CASE(ring_clocks, a_primary_whose_kernel_missed_a_suspension_loses_no_new_key)
{
    for (uint32_t nodes = 2; nodes <= 3; nodes++) {
        struct sim *sim = ring_of(&SLOPPY, nodes, 7);
        uint32_t primary = primary_of(sim, 0, nodes, "k");
        char line[40];

        sim_suspend(sim, primary, sim_now_ms(sim) + 120000, true);
        (void)sim_run_for(sim, 120000);
        for (uint32_t i = 0; i < 50; i++) {
            (void)snprintf(line, sizeof(line), "SET {k}%u v EX 60", i);
            SAYS(sim, primary, line, OK);
        }
        is_equal(sim, nodes);
        SAYS(sim, primary, "DBSIZE", ":50\r\n");
        sim_free(sim);
    }
}

CASE(ring_clocks, a_suspension_that_the_kernel_counts_needs_no_peer)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 8);

    sim_partition(sim, 1, 6);
    sim_suspend(sim, 0, sim_now_ms(sim) + 10000, false);
    (void)sim_run_for(sim, 10010);
    all_are_off_by(sim, 0);
    sim_free(sim);
}

CASE(ring_clocks, slow_links_carry_the_time_and_are_no_wrong_clock)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 9);

    sim_exit(sim, 0);
    for (uint32_t node = 1; node < 3; node++) {
        sim_slow(sim, node, 0, 220);
        sim_slow(sim, 0, node, 60);
    }
    sim_clock_jump(sim, 0, HOUR_MS);
    sim_start(sim, 0);
    (void)sim_run_for(sim, 5000);
    all_are_off_by(sim, 0);
    SAYS_SOON(sim, 0, "SET key v EX 60", OK);
    step_hosts(sim, 1, -HOUR_MS);
    cr_expect(eq(i64, error_ms(sim, 0), 0));
    SAYS(sim, 1, "GET key", VALUE);
    sim_free(sim);
}

CASE(ring_clocks,
     a_fork_with_a_wrong_clock_keeps_its_keys_and_loses_to_later_writes)
{
    struct sim *sim = ring_of(&SLOPPY, 4, 10);
    uint32_t owners[3], near;

    owners_of(sim, 4, "k", owners);
    near = 1U << owners[0] | 1U << owners[1];
    SAYS(sim, 0, "SET {k}session v EX 3600", OK);
    (void)sim_run_for(sim, 100);
    sim_partition(sim, near, 15 & ~near);
    sim_clock_jump(sim, owners[2], 2 * HOUR_MS);
    SAYS_SOON(sim, owners[2], "SET k earlier", OK);
    SAYS(sim, owners[2], "SET {k}brief v EX 2", OK);
    SAYS(sim, owners[2], "GET {k}session", VALUE);
    (void)sim_run_for(sim, SKEW_MS);
    SAYS(sim, owners[0], "SET k v", OK);
    sim_heal(sim);
    is_equal(sim, 4);
    SAYS(sim, 0, "MGET k {k}session {k}brief", "*3\r\n" VALUE VALUE NIL);
    sim_free(sim);
}

CASE(ring_clocks, after_a_step_back_dead_keys_go_and_idle_times_count)
{
    enum { NAME_BYTES = 20000, MAX_BYTES = 16 << 20 };
    static char line[NAME_BYTES + 20];
    struct sim *sim = ring_of(&SLOPPY, 3, 11);

    for (uint32_t node = 0; node < 3; node++)
        SAYS(sim, node, "CONFIG SET maxmemory 16mb", OK);
    SAYS(sim, 0, "SET k v", OK);
    step_hosts(sim, 3, -HOUR_MS);
    all_are_off_by(sim, -HOUR_MS);
    for (uint32_t i = 0; i < MAX_BYTES / 8 / NAME_BYTES; i++) {
        (void)snprintf(line, sizeof(line), "SET {k}%0*u v", NAME_BYTES, i);
        SAYS(sim, 0, line, OK);
        (void)snprintf(line, sizeof(line), "DEL {k}%0*u", NAME_BYTES, i);
        SAYS(sim, 0, line, ":1\r\n");
    }
    (void)sim_run_for(sim, 3000);
    for (uint32_t node = 0; node < 3; node++)
        cr_expect(shed_stats(sim_store(sim, node)).dead_bytes <=
                  MAX_BYTES / 20);
    cr_expect(strtol(sim_call(sim, 0, "OBJECT IDLETIME k") + 1, NULL, 10) >= 4);
    (void)sim_run_for(sim, 40000);
    cr_expect(eq(u64, shed_stats(sim_store(sim, 0)).dead_bytes, 0));
    sim_free(sim);
}

CASE(ring_clocks, a_lead_reaches_a_joiner_and_decays)
{
    struct sim *sim = ring_with_spares(3, 2, 12);

    step_hosts(sim, 3, -3000);
    sim_start(sim, 2);
    (void)sim_run_for(sim, 3000);
    cr_expect(lead_ms(sim, 2) > 2000);
    cr_expect(llabs(lead_ms(sim, 2) - lead_ms(sim, 0)) < 50);
    (void)sim_run_for(sim, 27000);
    for (uint32_t node = 0; node < 3; node++)
        cr_expect(eq(i64, lead_ms(sim, node), 0));
    sim_free(sim);
}

CASE(ring_clocks, a_ceiling_with_a_lead_is_not_the_time_of_the_last_run)
{
    struct sim *sim = ring_with_session(13);

    step_hosts(sim, 3, -2 * HOUR_MS);
    SAYS(sim, 0, "SET session v EX 3600", OK);
    stop_all(sim);
    sim_clock_jump(sim, 0, 3 * HOUR_MS);
    sim_start(sim, 0);
    sim_start(sim, 1);
    SAYS_SOON(sim, 0, "GET session", VALUE);
    all_are_off_by(sim, -2 * HOUR_MS);
    cr_expect(lead_ms(sim, 1) > HOUR_MS);
    sim_free(sim);
}

CASE(ring_clocks, a_run_without_its_ceiling_still_follows_the_last_one)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 14);

    SAYS(sim, 0, "INCR n", ":1\r\n");
    sim_crash(sim, 0, false);
    sim->nodes[0].files[NODE_FILE_CEILING].used = 0;
    sim->nodes[0].files[NODE_FILE_STOPPED].used = 0;
    step_hosts(sim, 1, -HOUR_MS);
    sim_start(sim, 0);
    becomes_quiet(sim, 3, UP_MS);
    SAYS(sim, 0, "INCR n", ":2\r\n");
    sim_free(sim);
}

CASE(ring_clocks, an_only_seed_that_returns_empty_and_fast_brings_no_lead)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;

    ring.seeds = 1;
    sim = ring_of(&ring, 3, 15);
    SAYS(sim, 1, "SET session v EX 3600", OK);
    sim_crash(sim, 0, false);
    sim_wipe(sim, 0);
    step_hosts(sim, 1, HOUR_MS * 24 * 365);
    sim_partition(sim, 1, 6);
    sim_start(sim, 0);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 0, "GET session", NIL); /* it has founded a ring */
    sim_heal(sim);
    (void)sim_run_for(sim, 15000);
    SAYS_SOON(sim, 0, "GET session", VALUE);
    all_are_off_by(sim, 0);
    for (uint32_t node = 0; node < 3; node++)
        cr_expect(eq(i64, lead_ms(sim, node), 0));
    sim_free(sim);
}

CASE(ring_clocks, a_founder_counts_idle_time_from_its_first_write)
{
    struct sim *sim = ring_with_spares(2, 1, 16);

    SAYS(sim, 0, "SET k v", OK);
    (void)sim_run_for(sim, 5000);
    cr_expect(strtol(sim_call(sim, 0, "OBJECT IDLETIME k") + 1, NULL, 10) >= 4);
    sim_free(sim);
}

CASE(ring_clocks, runs_that_start_cut_off_without_a_ceiling_share_no_ids)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 17);
    uint64_t lean_id = 0, sloppy_id = 0;

    for (uint32_t run = 0; run < 2; run++) {
        const struct sets *sets;

        SAYS(sim, 0, "INCR n", ":1\r\n");
        sim_crash(sim, 0, false);
        sim->nodes[0].files[NODE_FILE_CEILING].used = 0;
        sim->nodes[0].files[NODE_FILE_STOPPED].used = 0;
        sim_partition(sim, 1, 6);
        sim_start(sim, 0);
        (void)sim_run_for(sim, 5000);
        REFUSES(sim, 0, "INCR n", "-NOQUORUM");
        sim_heal(sim);
        becomes_quiet(sim, 3, UP_MS);
        SAYS(sim, 0, "DECR n", ":0\r\n");
        sets = sim_node(sim, 0)->ring->sets;
        cr_expect(sets->lean->last_id > lean_id);
        cr_expect(sets->sloppy.last_id != sloppy_id);
        lean_id = sets->lean->last_id;
        sloppy_id = sets->sloppy.last_id;
    }
    sim_free(sim);
}

/* No clock of the machine, not even the time of day, counts the pause. */
static void
loses_time(struct sim *sim, uint32_t node, int64_t ms)
{
    sim_suspend(sim, node, sim_now_ms(sim) + ms, true);
    sim_clock_jump(sim, node, -ms);
    (void)sim_run_for(sim, ms);
}

CASE(ring_clocks, a_resumed_machine_catches_up_and_does_not_rewind_its_peer)
{
    for (uint32_t is_guess = 0; is_guess < 2; is_guess++) {
        struct sim *sim = ring_with_logs(&SLOPPY, 2, 18, &QUICK);

        if (is_guess) {
            stop_all(sim);
            sim_clock_jump(sim, 1, HOUR_MS);
            sim_start(sim, 0);
            sim_start(sim, 1);
            (void)sim_run_for(sim, 5000);
        }
        loses_time(sim, 1, 4000);
        (void)sim_run_for(sim, 8000);
        cr_expect(eq(i64, error_ms(sim, 0), 0));
        cr_expect(lt(i64, error_ms(sim, 1), -2900)); /* no step */
        (void)sim_run_for(sim, 25000);
        all_are_off_by(sim, 0);
        sim_free(sim);
    }
}

CASE(ring_clocks, a_resumed_machine_steps_to_a_majority_whose_hosts_disagree)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 19);

    step_hosts(sim, 1, HOUR_MS);
    loses_time(sim, 1, 20000);
    (void)sim_run_for(sim, 3000);
    all_are_off_by(sim, 0);
    sim_free(sim);
}

CASE(ring_clocks, a_fast_clock_stays_with_the_only_peer_that_it_reaches)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 20);
    struct clock_drift drift = {.sim = sim, .node = 2, .per_mille = 80};

    sim_partition(sim, 1, 4);
    clock_drift_run(&drift);
    (void)sim_run_for(sim, 30000);
    all_are_off_by(sim, 0);
    sim_free(sim);
}

CASE(ring_clocks, two_majorities_of_hosts_give_one_time)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 21);
    struct clock_drift drifts[] = {{.sim = sim, .node = 1, .per_mille = 20},
                                   {.sim = sim, .node = 2, .per_mille = 40}};

    clock_drift_run(&drifts[0]);
    clock_drift_run(&drifts[1]);
    (void)sim_run_for(sim, 22000);
    all_are_off_by(sim, 0);
    sim_free(sim);
}
