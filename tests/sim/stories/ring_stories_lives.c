/*
 * Stories of two nodes with one id: a data directory that was copied; and of
 * starts that look like one.
 */
#include "sim/stories/story.h"
#include "support/scaled.h"

#include "base/feature_level.h"
#include "redis/command/command.h"
#include "storage/store/compression/compression.h"
#include "storage/store/replicate.h"

#include <stdio.h>

enum { LONG_MS = 20 * 1000 };

/* Three nodes are up, and a fourth host that has nothing yet. */
static struct sim *
three_and_a_host(uint64_t seed)
{
    static struct sim_ring config; /* the world borrows it */

    config = STRICT;
    config.started = 3;
    config.seeds = 3;
    return ring_of(&config, 4, seed);
}

static bool
is_twin(struct sim *sim, uint32_t node)
{
    return members_standing(sim_members(sim, node)) == MEMBERS_TWIN;
}

CASE(ring_lives, a_copied_node_serves_nobody_and_harms_nobody)
{
    struct sim *sim = three_and_a_host(301);
    struct crowd crowd;

    set_keys(sim, 0, 50, "v");
    (void)sim_run_for(sim, 2000); /* all is saved */
    crowd_start(&crowd, sim, 3);
    sim_copy(sim, 2, 3);
    sim_start(sim, 3);
    (void)sim_run_for(sim, LONG_MS);
    cr_expect(is_twin(sim, 3));
    cr_expect(not(is_twin(sim, 2)));
    REFUSES(sim, 3, "GET key:1", "-DUPLICATE ");
    REFUSES(sim, 3, "SET key:1 x", "-DUPLICATE ");
    cr_expect(crowd.history.unknown == 0, "%u", crowd.history.unknown);
    sim_crash(sim, 3, false);
    crowd_end(&crowd, 3, true);
    has_keys(sim, 2, 50, "v");
    sim_free(sim);
}

CASE(ring_lives, copies_of_all_nodes_harm_nobody)
{
    struct sim_ring config = STRICT;
    struct sim *sim;
    struct crowd crowd;
    uint32_t i;

    config.started = 3;
    config.seeds = 3;
    sim = ring_of(&config, 6, 302);
    set_keys(sim, 0, 50, "v");
    (void)sim_run_for(sim, 2000);
    crowd_start(&crowd, sim, 3);
    for (i = 0; i < 3; i++)
        sim_copy(sim, i, 3 + i);
    for (i = 0; i < 3; i++)
        sim_start(sim, 3 + i);
    (void)sim_run_for(sim, LONG_MS);
    for (i = 0; i < 3; i++) {
        cr_expect(not(is_twin(sim, i)), "node %u", i);
        cr_expect(is_twin(sim, 3 + i), "node %u", 3 + i);
        sim_crash(sim, 3 + i, false);
    }
    crowd_end(&crowd, 3, false);
    sim_free(sim);
}

/* At its old address, or at another; the others notice its end, or do not. */
CASE(ring_lives, a_start_is_no_twin_however_quick_and_wherever_it_is)
{
    uint32_t variant;

    for (variant = 0; variant < 4; variant++) {
        struct sim *sim = three_and_a_host(303);
        bool is_silent = variant & 1;
        uint32_t place = variant & 2 ? 3 : 1, i;

        set_keys(sim, 0, 50, "v");
        (void)sim_run_for(sim, 2000);
        for (i = 0; i < 3; i++) {
            uint32_t from = i % 2 == 0 ? 1 : place;
            uint32_t to = i % 2 == 0 ? place : 1;

            sim_crash(sim, from, is_silent);
            if (from != to) sim_copy(sim, from, to);
            (void)sim_run_for(sim, i * 20);
            sim_start(sim, to);
            (void)sim_run_for(sim, 5000);
            cr_expect(not(is_twin(sim, to)), "variant %u, start %u", variant,
                      i);
            SAYS_SOON(sim, to, "GET key:1", "$2\r\nv1\r\n");
        }
        sim_free(sim);
    }
}

/* While it is away a copy takes its place, and is given what is written. */
CASE(ring_lives, one_that_was_replaced_in_its_sleep_does_not_come_back)
{
    struct sim *sim = three_and_a_host(304);
    struct crowd crowd;

    (void)sim_run_for(sim, 2000);
    crowd_start(&crowd, sim, 2);
    sim_pause(sim, 2, sim_now_ms(sim) + 10 * 1000);
    (void)sim_run_for(sim, 4000);
    sim_copy(sim, 2, 3);
    sim_start(sim, 3);
    (void)sim_run_for(sim, 4000);
    SAYS_SOON(sim, 3, "SET from-the-copy x", "+OK\r\n");
    (void)sim_run_for(sim, LONG_MS);
    cr_assert(is_twin(sim, 2));
    cr_assert(not(is_twin(sim, 3)));
    SAYS_SOON(sim, 3, "GET from-the-copy", "$1\r\nx\r\n");
    sim_crash(sim, 2, false);
    sim_crash(sim, 3, false);
    sim_start(sim, 2);
    SAYS_SOON(sim, 2, "GET from-the-copy", "$1\r\nx\r\n");
    crowd_end(&crowd, 3, false);
    sim_free(sim);
}

/* Both sides of a partition have one of the two. When they meet, who hears
 * first that it is one too many ends its links, and the other may come to its
 * side the moment after. */
static void
halves_meet(uint64_t seed, int64_t wrong_by_ms)
{
    struct sim_ring config = STRICT;
    struct sim *sim;
    struct crowd crowd;

    config.started = 5;
    config.seeds = 5;
    sim = ring_of(&config, 6, seed);
    (void)sim_run_for(sim, 2000);
    crowd_start(&crowd, sim, 4); /* clients of those that have no copy */
    sim_partition(sim, 1u << 0 | 1u << 4,
                  1u << 1 | 1u << 2 | 1u << 3 | 1u << 5);
    (void)sim_run_for(sim, 4000);
    sim_copy(sim, 4, 5);
    sim_clock_jump(sim, 5, wrong_by_ms);
    sim_start(sim, 5);
    (void)sim_run_for(sim, 10 * 1000);
    cr_expect(not(is_twin(sim, 5)));
    sim_heal(sim);
    (void)sim_run_for(sim, LONG_MS);
    /* each has what the other lacks: a start of either compares first */
    cr_assert(is_twin(sim, 4), "seed %u", (uint32_t)seed);
    cr_assert(is_twin(sim, 5), "seed %u", (uint32_t)seed);
    sim_crash(sim, 5, false);
    sim_crash(sim, 4, false);
    sim_clock_jump(sim, 4, -wrong_by_ms);
    sim_start(sim, 4);
    crowd_end(&crowd, 5, false);
    sim_free(sim);
}

FULL_CASE(ring_lives,
          halves_that_know_different_ones_refuse_both_when_they_meet)
{
    uint64_t seed;

    for (seed = 305; seed < (is_full_run() ? 311 : 306); seed++)
        halves_meet(seed, 0);
}

CASE(ring_lives, a_wrong_clock_neither_hides_a_twin_nor_makes_a_restart_one)
{
    halves_meet(305, 3600000);
}

CASE(ring_lives, a_copy_with_a_slow_clock_does_not_oust_a_single_node)
{
    struct sim *sim = ring_with_spares(2, 1, 312);

    (void)sim_run_for(sim, 2000);
    sim_exit(sim, 0);
    sim_copy(sim, 0, 1);
    sim_start(sim, 0);
    (void)sim_run_for(sim, 5000);
    sim_clock_jump(sim, 1, -3600000);
    sim_start(sim, 1);
    (void)sim_run_for(sim, LONG_MS);
    cr_expect(not(is_twin(sim, 0)));
    cr_expect(is_twin(sim, 1));
    sim_free(sim);
}

/* What two of one number may have minted before they knew of each other. */
CASE(ring_lives, equal_stamps_with_different_values_end_equal_and_are_counted)
{
    struct sim_ring ring = SLOPPY;
    struct record record;
    struct store_key key;
    struct sim *sim;
    uint64_t faults = 0;
    uint32_t owners[3], i;
    const char *reply;
    char first[64];

    ring.read_quorum = ring.write_quorum = 1;
    sim = ring_of(&ring, 3, 306);
    owners_of(sim, 3, "k", owners);
    sim_partition(sim, 1u << owners[2], 7u & ~(1u << owners[2]));
    (void)sim_run_for(sim, 5000);
    SAYS(sim, owners[2], "SET k one", "+OK\r\n");
    key = store_key(sim_store(sim, 0), 0, BYTES_LIT("k"));
    store_lock(sim_store(sim, owners[2]), key.slot);
    cr_assert(store_record(sim_store(sim, owners[2]), &key,
                           sim_wall_ms(sim, owners[2]), &record));
    store_unlock(sim_store(sim, owners[2]), key.slot);
    record.value = BYTES_LIT("other");
    for (i = 0; i < 2; i++) {
        struct store *store = sim_store(sim, owners[i]);

        store_lock(store, key.slot);
        cr_assert(store_merge(store, &key, &record, sim_wall_ms(sim, owners[i]),
                              NULL) == STORE_STORED);
        store_unlock(store, key.slot);
    }
    sim_heal(sim);
    is_equal(sim, 3);
    reply = sim_call(sim, 0, "GET k");
    (void)snprintf(first, sizeof(first), "%s", reply);
    for (i = 0; i < 3; i++) {
        struct store_ring_stats stats;

        SAYS(sim, i, "GET k", first);
        store_ring_stats(sim_store(sim, i), &stats);
        faults += stats.equal_stamps;
    }
    cr_expect(gt(u64, faults, 0));
    sim_free(sim);
}

CASE(ring_lives, a_new_node_compresses_in_its_first_tick)
{
    enum { VALUE_BYTES = 30000, COUNT = 1300 };
    struct sim *sim = sim_new(&(struct sim_config){.seed = 1,
                                                   .nodes = 1,
                                                   .max_bytes = 32 << 20,
                                                   .policy = "noeviction",
                                                   .ring = &SLOPPY});
    struct buf lines = {0};

    for (uint32_t i = 0; i < COUNT; i++)
        buf_must_printf(&lines, "SET key%u %0*u\r\n", i, VALUE_BYTES, 0u);
    buf_must_add(&lines, "", 1);
    store_compress_cold(sim_store(sim, 0), true);
    /* The first tick ends by raising the level. */
    while (!cmd_has_level(node_shared(sim_node(sim, 0)), FEATURE_LEVEL_MAX))
        (void)sim_run_for(sim, 1);
    sim_say(sim, 0, 0, (const char *)lines.data);
    cr_assert(strstr(sim_hear(sim, 0, 0, COUNT), "OOM") == NULL);
    SAYS(sim, 0, "DBSIZE", ":1300\r\n");
    buf_deinit(&lines);
    sim_free(sim);
}
