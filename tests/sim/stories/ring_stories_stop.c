/*
 * Planned changes that clients must not notice: graceful stops, joins, leaves.
 * SIM_SEEDS=N in the environment runs the scenarios under load with N seeds.
 */
#include "cluster/replication/host/sets.h"
#include "sim/inside.h"
#include "sim/stories/steady_load.h"
#include "sim/stories/story.h"
#include "sim/types_client.h"
#include "support/scaled.h"

#include <stdio.h>
#include <stdlib.h>

enum { QUICK_MS = 500, DETECTED_MS = 8000 };

static struct sim *
two_worker_ring(const struct sim_ring *ring, uint32_t nodes, uint64_t seed)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 1 << 20,
                                       .task_most_ms = 3,
                                       .load_most_ms = 300};
    struct sim_config config = {.seed = seed,
                                .log = seed % 4 == 2 ? &log : NULL,
                                .nodes = nodes,
                                .workers = 2,
                                .ring = ring,
                                .delay_most_ms = 2};
    struct sim *sim = sim_new(&config);

    if (getenv("SIM_NOISY") != NULL) sim_be_noisy(sim);
    becomes_quiet(sim, ring->started > 0 ? ring->started : nodes, UP_MS);
    return sim;
}

/* Run until `count` nodes have asked to exit, and end their processes. */
static void
await_exits(struct sim *sim, uint32_t count, int64_t most_ms)
{
    int64_t until_ms = sim_now_ms(sim) + most_ms;
    uint32_t i;

    while (count > 0 && sim_now_ms(sim) < until_ms) {
        (void)sim_run_for(sim, 1);
        for (i = 0; i < sim->config.nodes; i++) {
            if (!sim_is_up(sim, i) || !sim->nodes[i].is_down) continue;
            sim_exit(sim, i);
            sim->nodes[i].is_down = false;
            count--;
        }
    }
    cr_assert(count == 0, "%u nodes are still running", count);
}

static void
stop(struct sim *sim, uint32_t node, int64_t most_ms)
{
    sim_say(sim, node, 0, "SHUTDOWN\r\n");
    await_exits(sim, 1, most_ms);
}

static bool
is_safe(struct sim *sim, uint32_t node)
{
    return strstr(sim_call(sim, node, "KULA.SAFETOSTOP"), "safe\r\n:1") != NULL;
}

static void
await_safe(struct sim *sim, uint32_t node)
{
    int64_t until_ms = sim_now_ms(sim) + UP_MS;

    while (!is_safe(sim, node) && sim_now_ms(sim) < until_ms)
        (void)sim_run_for(sim, 50);
    cr_assert(sim_now_ms(sim) < until_ms, "%s",
              sim_call(sim, node, "KULA.SAFETOSTOP"));
}

/* A scenario returns its number of failed pipelines. */
static void
never_fails(uint32_t (*scenario)(uint64_t seed), uint64_t seeds)
{
    const char *wanted = getenv("SIM_SEEDS");
    uint64_t seed, failed = 0;

    if (wanted != NULL) seeds = strtoull(wanted, NULL, 10);
    for (seed = 1; seed <= seeds; seed++) {
        if (scenario(seed) == 0) continue;
        printf("seed %llu failed\n", (unsigned long long)seed);
        failed++;
    }
    cr_assert(failed == 0);
}

static uint32_t
restart_a_queues_owners(uint64_t seed)
{
    struct sim *sim = two_worker_ring(seed % 3 ? &SLOPPY : &STRICT, 5, seed);
    struct steady_load *load = steady_load_of_scripts(sim, 5);
    uint32_t owners[3], failed, i;

    owners_of(sim, 5, "{q}", owners);
    for (i = 0; i < 3; i++) {
        await_safe(sim, owners[i]);
        stop(sim, owners[i], 2000);
        (void)sim_run_for(sim, (int64_t)rng_below(sim_rng(sim), 300));
        sim_start(sim, owners[i]);
    }
    await_safe(sim, owners[0]);
    failed = steady_load_end(load);
    is_equal(sim, 5);
    sim_free(sim);
    return failed;
}

CASE(stop, scripts_on_a_hot_slot_do_not_notice_a_rolling_restart)
{
    never_fails(restart_a_queues_owners, 2);
}

/* The interim primary hears of the return late, and goes on writing. */
static uint32_t
return_over_slow_links(uint64_t seed)
{
    struct sim *sim = two_worker_ring(&SLOPPY, 5, seed);
    struct steady_load *load = steady_load_of_scripts(sim, 5);
    uint32_t owners[3], failed;

    owners_of(sim, 5, "{q}", owners);
    stop(sim, owners[0], 2000);
    for (uint32_t node = 0; node < 5; node++) {
        if (node != owners[1]) sim_slow(sim, node, owners[1], 60);
    }
    sim_start(sim, owners[0]);
    await_safe(sim, owners[0]);
    (void)sim_run_for(sim, 2000);
    failed = steady_load_end(load);
    sim_free(sim);
    return failed;
}

CASE(stop, a_returning_primary_waits_for_a_slow_holder)
{
    never_fails(return_over_slow_links, 3);
}

static uint32_t
restart_twenty_times(uint64_t seed)
{
    uint32_t nodes = seed % 2 ? 3 : 5, failed, i;
    struct sim *sim =
        two_worker_ring(seed % 3 ? &SLOPPY : &STRICT, nodes, seed);
    struct steady_load *load = steady_load_new(sim, nodes);

    for (i = 0; i < 20; i++) {
        await_safe(sim, i % nodes);
        stop(sim, i % nodes, 2000);
        (void)sim_run_for(sim, (int64_t)rng_below(sim_rng(sim), 300));
        sim_start(sim, i % nodes);
    }
    failed = steady_load_end(load);
    is_equal(sim, nodes);
    sim_free(sim);
    return failed;
}

FULL_CASE(stop, twenty_restarts_fail_no_request)
{
    never_fails(restart_twenty_times, is_full_run() ? 3 : 2);
}

static uint32_t
restart_under_queue_load(uint64_t seed)
{
    uint32_t nodes = seed % 2 ? 3 : 5, failed, i;
    struct sim *sim =
        two_worker_ring(seed % 3 ? &SLOPPY : &STRICT, nodes, seed);
    struct types_clients *load =
        types_clients_new(&(struct types_config){.sim = sim,
                                                 .seed = seed,
                                                 .nodes = nodes,
                                                 .clients = 6,
                                                 .rules = {.is_safe = true},
                                                 .has_conditionals = true,
                                                 .has_only_queues = true});
    struct verdict verdict = {0};

    for (i = 0; i < 2 * nodes; i++) {
        await_safe(sim, i % nodes);
        stop(sim, i % nodes, 2000);
        (void)sim_run_for(sim, (int64_t)rng_below(sim_rng(sim), 300));
        sim_start(sim, i % nodes);
    }
    types_clients_stop(load);
    is_equal(sim, nodes);
    types_clients_check(load, &verdict);
    if ((failed = verdict.count) > 0)
        printf("%.*s", (int)verdict.text.used, verdict.text.data);
    verdict_deinit(&verdict);
    types_clients_free(load);
    sim_free(sim);
    return failed;
}

CASE(stop, restarts_under_queue_load_fail_no_request)
{
    never_fails(restart_under_queue_load, 4);
}

CASE(stop, a_restarted_node_waits_for_its_links_before_it_leads)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 1);
    struct steady_load *load = steady_load_new(sim, 5);
    uint32_t owners[3];

    owners_of(sim, 5, "k", owners);
    stop(sim, owners[0], QUICK_MS);
    sim_slow(sim, owners[0], owners[1], 40);
    sim_slow(sim, owners[0], owners[2], 40);
    sim_start(sim, owners[0]);
    becomes_quiet(sim, 5, UP_MS);
    cr_assert(sets_status(sim_sets(sim, owners[0]))->provisional_writes == 0);
    cr_assert(steady_load_end(load) == 0);
    sim_free(sim);
}

static uint32_t
grow_and_shrink(uint64_t seed)
{
    struct sim_ring ring = seed % 3 ? SLOPPY : STRICT;
    struct steady_load *load;
    struct sim *sim;
    uint32_t failed, i;
    char line[64];

    ring.started = ring.seeds = 3;
    sim = two_worker_ring(&ring, 6, seed);
    load = steady_load_new(sim, 6);
    for (i = 3; i < 6; i++) {
        (void)sim_run_for(sim, (int64_t)rng_below(sim_rng(sim), 500));
        sim_start(sim, i);
    }
    becomes_quiet(sim, 6, UP_MS);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY LEAVE %u %u %u",
                   sim_ring_view(sim, 1)->self, sim_ring_view(sim, 3)->self,
                   sim_ring_view(sim, 5)->self);
    cr_assert(sim_call(sim, 0, line)[0] == '*');
    await_exits(sim, 3, UP_MS);
    failed = steady_load_end(load);
    sim_free(sim);
    return failed;
}

FULL_CASE(stop, resizing_fails_no_request)
{
    never_fails(grow_and_shrink, is_full_run() ? 6 : 3);
}

static uint32_t
stop_a_joiner(uint64_t seed)
{
    struct sim_ring ring = SLOPPY;
    struct steady_load *load;
    const struct sets_status *joiner;
    struct sim *sim;
    uint32_t failed;

    ring.started = ring.seeds = 3;
    sim = two_worker_ring(&ring, 5, seed);
    load = steady_load_new(sim, 3);
    sim_start(sim, 3);
    sim_start(sim, 4);
    joiner = sets_status(sim_sets(sim, 3));
    while (joiner->count == 0 && sim_now_ms(sim) < UP_MS)
        (void)sim_run_for(sim, 5);
    stop(sim, 3, 2000);
    failed = steady_load_end(load);
    sim_free(sim);
    return failed;
}

CASE(stop, joining_node_stops_without_errors)
{
    never_fails(stop_a_joiner, 4);
}

CASE(stop, a_whole_ring_stops_quickly)
{
    struct sim *sim = two_worker_ring(&SLOPPY, 5, 1);
    struct steady_load *load = steady_load_new(sim, 5);
    uint32_t i;

    (void)sim_run_for(sim, 500);
    for (i = 0; i < 5; i++)
        sim_say(sim, i, 0, "SHUTDOWN\r\n");
    await_exits(sim, 5, QUICK_MS);
    (void)steady_load_end(load); /* quorums vanish, so requests may fail */
    sim_free(sim);
}

/* The write has no quorum, so its event stays in the lane. */
CASE(stop, the_last_node_does_not_wait_for_keyspace_events)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 1);
    uint32_t node = primary_of(sim, 0, 3, "k");

    SAYS(sim, node, "CONFIG SET notify-keyspace-events KEA", "+OK\r\n");
    (void)sim_call_on(sim, node, 1, "PSUBSCRIBE *");
    for (uint32_t i = 1; i < 3; i++)
        sim_slow(sim, (node + i) % 3, node, 50);
    sim_say(sim, node, 2, "SET k v\r\n");
    (void)sim_run_for(sim, 10);
    for (uint32_t i = 1; i < 3; i++) {
        sim_exit(sim, (node + i) % 3);
        sim_reset_between(sim, (node + i) % 3, node);
    }
    stop(sim, node, QUICK_MS);
    sim_free(sim);
}

CASE(stop, shutdown_timeout_and_now_bound_the_wait)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 1);

    sim_pause(sim, 4, sim_now_ms(sim) + UP_MS);
    SAYS(sim, 0, "CONFIG SET shutdown-timeout 0", "+OK\r\n");
    stop(sim, 0, 30);
    sim_say(sim, 1, 0, "SHUTDOWN NOW\r\n");
    await_exits(sim, 1, 5);
    stop(sim, 2, 3000);
    sim_free(sim);
}

CASE(stop, raised_timeouts_let_a_slow_primary_keep_its_tenures)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 1);
    uint32_t node = primary_of(sim, 0, 3, "k"), other = (node + 1) % 3;
    uint64_t taken = sets_status(sim_sets(sim, other))->elections;

    sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "10000");
    sim_set_setting(sim, SETTING_NODE_TIMEOUT_MS, "60000");
    (void)sim_run_for(sim, 1000);
    sim_pause(sim, node, sim_now_ms(sim) + 3000);
    SAYS(sim, other, "APPEND k v", ":1\r\n");
    cr_assert(sets_status(sim_sets(sim, other))->elections == taken);
    sim_free(sim);
}

/* The write's acknowledgements take over 200 ms. An election meanwhile would
 * end the tenure under it. */
CASE(stop, the_next_primary_waits_for_a_slow_handover)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 905);
    uint32_t owners[3], i;

    owners_of(sim, 3, "k", owners);
    SAYS(sim, owners[0], "APPEND k a", ":1\r\n");
    for (i = 1; i < 3; i++)
        sim_slow(sim, owners[i], owners[0], 220);
    sim_say(sim, owners[0], 1, "APPEND k b\r\n");
    sim_say(sim, owners[0], 0, "SHUTDOWN\r\n");
    cr_assert_str_eq(sim_hear(sim, owners[0], 1, 1), ":2\r\n");
    await_exits(sim, 1, 2000);
    SAYS(sim, owners[1], "APPEND k c", ":3\r\n");
    sim_free(sim);
}

CASE(stop, abort_cancels_the_handover)
{
    struct sim *sim = two_worker_ring(&SLOPPY, 3, 1);
    uint32_t node = primary_of(sim, 0, 3, "k"), other = (node + 1) % 3;
    struct steady_load *load = steady_load_new(sim, 3);

    SAYS(sim, node, "SHUTDOWN ABORT", "-ERR No shutdown in progress.\r\n");
    sim_slow(sim, other, node, 40);
    sim_slow(sim, (node + 2) % 3, node, 40);
    sim_say(sim, node, 0, "SHUTDOWN\r\nPING\r\n");
    (void)sim_run_for(sim, 30);
    SAYS(sim, node, "SHUTDOWN ABORT", "+OK\r\n");
    cr_assert_str_eq(
        sim_hear(sim, node, 0, 2),
        "-ERR Errors trying to SHUTDOWN. Check logs.\r\n+PONG\r\n");
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(steady_load_end(load) == 0 && !sim->nodes[node].is_down);
    is_equal(sim, 3);
    cr_assert(primary_of(sim, other, 3, "k") == node);
    stop(sim, node, 2000);
    sim_free(sim);
}

CASE(stop, hints_for_a_dead_node_go_to_the_other_owners)
{
    struct sim *sim = ring_of(&SLOPPY, 4, 1);
    uint32_t owners[3], standin;

    owners_of(sim, 4, "k", owners);
    standin = 6 - owners[0] - owners[1] - owners[2];
    sim_crash(sim, owners[1], false);
    sim_crash(sim, owners[2], false);
    (void)sim_run_for(sim, DETECTED_MS);
    SAYS(sim, owners[0], "SET k kept", "+OK\r\n");
    sim_crash(sim, owners[0], false); /* the hint is now the only copy */
    sim_start(sim, owners[0]);
    while (sets_status(sim_sets(sim, owners[0]))->count == 0) {
        cr_assert(sim_now_ms(sim) < UP_MS); /* it waits for its ceiling */
        (void)sim_run_for(sim, 10);
    }
    (void)sim_run_for(sim, 2000);
    cr_assert(strstr(sim_call(sim, standin, "KULA.SAFETOSTOP"), "hints") !=
              NULL);
    stop(sim, standin, QUICK_MS);
    sim_start(sim, owners[1]);
    sim_start(sim, owners[2]);
    SAYS_SOON(sim, owners[1], "GET k", "$4\r\nkept\r\n");
    sim_free(sim);
}

/* Two owners hold a lock. One dies, and the other restarts. */
static struct sim *
ring_with_a_dead_owner(const struct sim_ring *ring, const struct sim_log *log)
{
    struct sim *sim = ring_with_logs(ring, 3, 903, log);

    sim_partition(sim, 0x03, 0x04);
    (void)sim_run_for(sim, DETECTED_MS);
    SAYS(sim, 0, "SET lock first NX", "+OK\r\n");
    sim_crash(sim, 0, true);
    sim_heal(sim);
    (void)sim_run_for(sim, DETECTED_MS);
    return sim;
}

CASE(stop, conditional_writes_resume_after_a_clean_restart_with_a_log)
{
    uint32_t round;

    for (round = 0; round < 2; round++) {
        struct sim *sim =
            ring_with_a_dead_owner(round ? &STRICT : &SLOPPY, &QUICK);

        stop(sim, 1, DETECTED_MS);
        sim_start(sim, 1);
        SAYS_SOON(sim, 2, "SET second x NX", "+OK\r\n");
        SAYS(sim, 2, "SET lock second NX", "$-1\r\n");
        stop(sim, 1, DETECTED_MS);
        stop(sim, 2, DETECTED_MS);
        sim_start(sim, 1);
        sim_start(sim, 2);
        if (round == 0) SAYS_SOON(sim, 2, "SET third x NX", "+OK\r\n");
        sim_free(sim);
    }
}

CASE(stop, the_record_of_a_clean_stop_covers_one_run_and_its_log)
{
    struct sim_log log = QUICK;
    uint32_t round;

    log.policy = LOG_SYNC_EVERYSEC; /* so that a power loss may lose entries */
    for (round = 0; round < 2; round++) {
        struct sim *sim = ring_with_a_dead_owner(&SLOPPY, &log);

        stop(sim, 1, DETECTED_MS);
        if (round == 0) {
            sim_start(sim, 1);
            SAYS_SOON(sim, 2, "SET second x NX", "+OK\r\n");
            sim_crash(sim, 1, true);
        } else {
            log_node_wipe(sim, 1);
        }
        sim_start(sim, 1);
        (void)sim_run_for(sim, 2 * DETECTED_MS);
        REFUSES(sim, 2, "SET other x NX", "-NOQUORUM");
        sim_free(sim);
    }
}

CASE(stop, stamps_do_not_run_ahead_after_a_restart)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 904);
    uint32_t slot = store_key(sim_store(sim, 0), 0, BYTES_LIT("k")).slot, i;

    SAYS(sim, 0, "SET k v", "+OK\r\n");
    sim_crash(sim, 1, false);
    sim_start(sim, 1);
    for (i = 0; i < 50; i++) {
        (void)sim_run_for(sim, 100);
        SAYS_SOON(sim, i % 3, "SET k v", "+OK\r\n");
        cr_assert(stamp_wall_ms(store_clock(sim_store(sim, 0), slot)) <
                  sim_wall_ms(sim, 0) + 100);
    }
    stop(sim, 1, QUICK_MS);
    sim_start(sim, 1);
    cr_assert(not(atomic_load(&node_shared(sim_node(sim, 1))->loading.is_on)));
    sim_free(sim);
}

CASE(stop, a_second_stop_is_unsafe_until_the_first_node_is_back)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 1);

    cr_assert(is_safe(sim, 1));
    stop(sim, 0, QUICK_MS);
    cr_assert(not(is_safe(sim, 1)));
    sim_start(sim, 0);
    await_safe(sim, 1);
    sim_free(sim);
}

/* The next primary takes the tenure before a slow one's copies arrive. */
CASE(stop, pipelined_writes_to_one_key_survive_a_forced_takeover)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 901);
    uint32_t owners[3], i;

    owners_of(sim, 3, "k", owners);
    sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "10000");
    for (i = 1; i < 3; i++)
        sim_cut(sim, owners[0], owners[i], true);
    sim_say(sim, owners[0], 1, "SET k v NX\r\nDEL k\r\n");
    while (sets_status(sim_sets(sim, owners[1]))->led +
               sets_status(sim_sets(sim, owners[2]))->led ==
           0) {
        cr_assert(sim_now_ms(sim) < UP_MS);
        (void)sim_run_for(sim, 10);
    }
    sim_heal(sim);
    cr_assert(strcmp(sim_hear(sim, owners[0], 1, 2), "+OK\r\n:1\r\n") == 0);
    sim_free(sim);
}

CASE(stop, a_restarted_node_waits_for_its_links_before_it_uses_stand_ins)
{
    uint32_t owners[3], owner_bits, node;

    for (node = 0; node < 5; node++) {
        struct sim *sim = ring_of(&SLOPPY, 5, 902);

        owners_of(sim, 5, "k", owners);
        owner_bits = 1u << owners[0] | 1u << owners[1] | 1u << owners[2];
        sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "10000");
        SAYS(sim, node, "INCR k", ":1\r\n");
        stop(sim, node, DETECTED_MS);
        sim_partition(sim, 1u << node, owner_bits & ~(1u << node));
        sim_start(sim, node);
        while (ring_view_map(sim_ring_view(sim, node)) == NULL)
            (void)sim_run_for(sim, 10);
        sim_say(sim, node, 1, "INCR k\r\n");
        (void)sim_run_for(sim, 600);
        sim_heal(sim);
        cr_expect(strcmp(sim_hear(sim, node, 1, 1), ":2\r\n") == 0,
                  "node %u: %s", node, sim_hear(sim, node, 1, 1));
        sim_free(sim);
    }
}
