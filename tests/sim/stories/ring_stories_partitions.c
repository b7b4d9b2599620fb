/*
 * Mergeable and conditional writes during network partitions and node loss.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/sets.h"

#include <stdio.h>

enum { KEYS = 60, DETECTED_MS = 8000, SKEW_MS = 600 };

/* Run "<command> key:<i> <rest>". */
static const char *
call_key(struct sim *sim, uint32_t node, const char *command, uint32_t i,
         const char *rest)
{
    char line[96];

    (void)snprintf(line, sizeof(line), "%s key:%u %s", command, i, rest);
    return sim_call(sim, node, line);
}

/* Return for how many keys the reply begins with `expected`. */
static uint32_t
count_replies(struct sim *sim, uint32_t node, const char *command,
              const char *rest, const char *expected)
{
    uint32_t count = 0, i;

    for (i = 0; i < KEYS; i++)
        count += strncmp(call_key(sim, node, command, i, rest), expected,
                         strlen(expected)) == 0;
    return count;
}

static void
all_reply(struct sim *sim, uint32_t node, const char *command, const char *rest,
          const char *expected)
{
    uint32_t i;

    for (i = 0; i < KEYS; i++) {
        const char *reply = call_key(sim, node, command, i, rest);

        cr_assert(strncmp(reply, expected, strlen(expected)) == 0,
                  "node %u: %s key:%u %s: %s", node, command, i, rest, reply);
    }
}

/* Separate nodes 3 and 4 from `side`. */
static struct sim *
partitioned(uint32_t side, uint64_t seed)
{
    struct sim *sim = sim_new(&(struct sim_config){
        .seed = seed, .nodes = 5, .workers = 2, .ring = &SLOPPY});

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    becomes_quiet(sim, 5, UP_MS);
    sim_partition(sim, side, 0x18);
    (void)sim_run_for(sim, DETECTED_MS);
    return sim;
}

static void
later_write_wins(uint32_t side, uint32_t first, uint32_t second, bool deletes)
{
    struct sim *sim = partitioned(side, 301);

    set_keys(sim, first, KEYS, "old");
    (void)sim_run_for(sim, SKEW_MS);
    if (deletes) {
        all_reply(sim, second, "DEL", "", ":");
    } else {
        all_reply(sim, second, "SET", "new", "+OK");
    }
    sim_heal(sim);
    is_equal(sim, 5);
    all_reply(sim, 1, "GET", "", deletes ? "$-1" : "$3\r\nnew");
    sim_free(sim);
}

CASE(ring_partitions, a_later_set_wins)
{
    later_write_wins(0x06, 4, 0, false);
    later_write_wins(0x07, 4, 0, false);
    later_write_wins(0x07, 0, 4, false);
}

CASE(ring_partitions, a_later_del_wins_even_where_the_key_is_absent)
{
    later_write_wins(0x06, 4, 0, true);
    later_write_wins(0x07, 4, 0, true);
    later_write_wins(0x07, 0, 4, true);
}

CASE(ring_partitions, the_minority_accepts_multi_key_writes)
{
    struct sim *sim = partitioned(0x07, 302);

    all_reply(sim, 4, "MSET", "v a v b v", "+OK");
    all_reply(sim, 3, "DEL", "a", ":");
    sim_heal(sim);
    is_equal(sim, 5);
    SAYS(sim, 0, "KEYS *", "*1\r\n$1\r\nb\r\n");
    sim_free(sim);
}

/* Return how often the locks are granted on the two sides together. */
static uint32_t
grants_after(const char *setup)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 303);
    uint32_t grants;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    SAYS(sim, 0, setup, "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    sim_partition(sim, 0x07, 0x18);
    (void)sim_run_for(sim, DETECTED_MS);
    grants = count_replies(sim, 0, "SET", "a NX", "+OK");
    grants += count_replies(sim, 4, "SET", "b NX", "+OK");
    sim_free(sim);
    return grants;
}

CASE(ring_partitions, one_side_grants_each_lock_unless_configured_otherwise)
{
    cr_assert(eq(u32, grants_after("SELECT 0"), KEYS));
    cr_assert(eq(u32, grants_after("KULA.PREFIX SET key: w 1"), KEYS));
    cr_assert(
        gt(u32, grants_after("CONFIG SET conditional-writes available"), KEYS));
    cr_assert(gt(
        u32, grants_after("KULA.PREFIX SET key: conditional-writes available"),
        KEYS));
}

CASE(ring_partitions, a_copy_that_lost_its_data_cannot_help_grant_a_lock)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 304);

    sim_partition(sim, 0x3, 0x4);
    (void)sim_run_for(sim, 2000);
    all_reply(sim, 0, "SET", "first NX", "+OK");
    sim_crash(sim, 1, false);
    sim_heal(sim);
    sim_partition(sim, 0x1, 0x6);
    sim_start(sim, 1);
    (void)sim_run_for(sim, 2 * DETECTED_MS);
    all_reply(sim, 2, "SET", "second NX", "-");
    SAYS(sim, 2, "SET page cached", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    all_reply(sim, 2, "GET", "", "$5\r\nfirst");
    sim_crash(sim, 0, false);
    (void)sim_run_for(sim, DETECTED_MS);
    all_reply(sim, 2, "APPEND", "!", ":6");
    sim_free(sim);
}

CASE(ring_partitions, refusals_do_not_wait_for_members_that_are_down)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 305);
    int64_t until_ms;
    uint32_t node;

    sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "30000");
    sim_partition(sim, 0x07, 0x18);
    (void)sim_run_for(sim, DETECTED_MS);
    until_ms = sim_now_ms(sim) + 30000;
    for (node = 0; node < 5; node++) {
        uint32_t gets = count_replies(sim, node, "GET", "", "-NOQUORUM");
        uint32_t mgets = count_replies(sim, node, "MGET", "a", "-NOQUORUM");

        /* The larger side has an owner of every key. */
        cr_assert(node >= 3 ? gets > 0 && mgets > 0 : gets + mgets == 0);
        cr_assert(count_replies(sim, node, "SET", "v NX", "-NOQUORUM") > 0);
    }
    cr_assert(sim_now_ms(sim) < until_ms, "a request ran into its timeout");
    sim_free(sim);
}

CASE(ring_partitions, one_broken_link_fails_no_write)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 306);
    uint32_t node;

    sim_partition(sim, 0x2, 0x4);
    (void)sim_run_for(sim, DETECTED_MS);
    for (node = 0; node < 9; node++) {
        set_keys(sim, node / 3, KEYS, "v");
        all_reply(sim, node % 3, "SETRANGE", "9000 large", ":9005");
        all_reply(sim, node / 3, "APPEND", "!", ":9006");
        all_reply(sim, 0, "DEL", "", ":1");
    }
    sim_free(sim);
}

static uint64_t
elections(struct sim *sim)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < 3; i++)
        count += sets_status(sim_sets(sim, i))->elections;
    return count;
}

CASE(ring_partitions, one_broken_link_does_not_move_the_tenure)
{
    struct sim *sim = ring_of(&STRICT, 3, 3281);
    uint32_t owners[3], i;
    int64_t until_ms;
    uint64_t before;
    char expected[16];

    owners_of(sim, 3, "q", owners);
    SAYS(sim, owners[1], "RPUSH q 0", ":1\r\n");
    before = elections(sim);
    sim_partition(sim, 1u << owners[0], 1u << owners[1]);
    until_ms = sim_now_ms(sim) + 1500; /* an idle link is found silent */
    while (sim_now_ms(sim) < until_ms)
        SAYS(sim, owners[0], "LMOVE q q LEFT RIGHT", "$1\r\n0\r\n");
    until_ms += 700;
    for (i = 2; sim_now_ms(sim) < until_ms; i++) {
        (void)snprintf(expected, sizeof(expected), ":%u\r\n", i);
        SAYS(sim, owners[i % 3], "RPUSH q x", expected);
    }
    cr_assert(gt(u32, i, 10));
    cr_assert(eq(u64, elections(sim), before));
    sim_heal(sim);
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_partitions, one_dead_node_causes_no_tombstones_for_absent_keys)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 316);
    struct store_ring_stats stats;

    sim_crash(sim, 4, false);
    (void)sim_run_for(sim, 40000);
    all_reply(sim, 0, "DEL", "", ":0");
    store_ring_stats(sim_store(sim, 0), &stats);
    cr_assert(eq(u64, stats.tombstones, 0));
    sim_free(sim);
}

static uint32_t
founder_of(struct sim *sim)
{
    uint32_t node = 0;

    while (members_self_number(sim_members(sim, node)) != 1)
        node++;
    return node;
}

CASE(ring_partitions, a_node_joins_while_the_founder_is_down)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;

    ring.started = ring.seeds = 3;
    sim = ring_of(&ring, 4, 307);
    sim_crash(sim, founder_of(sim), false);
    sim_start(sim, 3);
    (void)sim_run_for(sim, 2 * DETECTED_MS);
    set_keys(sim, 3, KEYS, "v");
    all_reply(sim, 3, "SET", "w XX", "+OK");
    sim_free(sim);
}

static bool
owns_all(struct sim *sim, uint32_t node)
{
    const struct sets_status *status = sets_status(sim_sets(sim, node));

    return status->slots == store_slot_count(sim_store(sim, node)) &&
           status->unsettled == 0;
}

CASE(ring_partitions, a_founder_that_restarts_early_remembers_its_ring)
{
    struct sim_ring ring = STRICT;
    struct sim_config config = {.nodes = 2, .ring = &ring};

    ring.seeds = 1;
    for (config.seed = 308; config.seed < 316; config.seed++) {
        struct sim *sim = sim_new(&config);
        uint32_t founder;

        while (!owns_all(sim, 1))
            (void)sim_run_for(sim, 5);
        founder = founder_of(sim);
        sim_crash(sim, founder, false);
        sim_partition(sim, 0x1, 0x2);
        sim_start(sim, founder);
        (void)sim_run_for(sim, DETECTED_MS);
        REFUSES(sim, founder, "GET lock", "-NOQUORUM");
        REFUSES(sim, founder, "SET lock yours NX", "-NOQUORUM");
        sim_free(sim);
    }
}
