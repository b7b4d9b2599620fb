/*
 * Stories of nodes that are away for long: what was deleted meanwhile stays
 * deleted, and what they wrote arrives.
 */
#include "sim/squeeze.h"
#include "sim/stories/story.h"

#include <stdio.h>

enum { MINUTE_MS = 60 * 1000 };

static uint64_t
tombstone_bytes(struct sim *sim, uint32_t node)
{
    struct store_ring_stats stats;

    store_ring_stats(sim_store(sim, node), &stats);
    return stats.tombstone_bytes;
}

static void
delete_keys(struct sim *sim, uint32_t count)
{
    char line[32];
    uint32_t i;

    for (i = 0; i < count; i++) {
        (void)snprintf(line, sizeof(line), "DEL key:%u", i);
        SAYS_SOON(sim, 0, line, ":1\r\n");
    }
}

CASE(ring_forget, a_deleted_key_does_not_come_back_with_who_was_away_for_long)
{
    struct sim *sim = ring_of(&STRICT, 3, 301);
    uint32_t i;

    set_keys(sim, 0, 40, "v");
    SAYS(sim, 0, "INCRBY n 100", ":100\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 0, "DEL key:0 key:1 key:2 n", ":4\r\n");
    SAYS(sim, 1, "SET key:3 w3", "+OK\r\n");
    (void)sim_run_for(sim, MINUTE_MS / 2);
    (void)sim_run_for(sim, 2 * MINUTE_MS);
    cr_expect(tombstone_bytes(sim, 0) > 0);
    SAYS(sim, 0, "INCR n", ":1\r\n");
    sim_heal(sim);
    SAYS_SOON(sim, 2, "GET key:0", "$-1\r\n");
    is_equal(sim, 3);
    for (i = 0; i < 3; i++) {
        SAYS(sim, i, "EXISTS key:0 key:1 key:2", ":0\r\n");
        SAYS(sim, i, "GET n", "$1\r\n1\r\n");
        SAYS(sim, i, "GET key:3", "$2\r\nw3\r\n");
        SAYS(sim, i, "GET key:39", "$3\r\nv39\r\n");
    }
    sim_free(sim);
}

CASE(ring_forget, who_slept_for_long_serves_nothing_of_old)
{
    struct sim *sim = ring_of(&STRICT, 3, 308);
    uint32_t sleeper = primary_of(sim, 0, 3, "k"), other = (sleeper + 1) % 3, i;

    SAYS(sim, 0, "SET k v", "+OK\r\n");
    SAYS(sim, 0, "SET n 100", "+OK\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_pause(sim, sleeper, sim_now_ms(sim) + 3 * MINUTE_MS);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, other, "DEL k n", ":2\r\n");
    (void)sim_run_for(sim, 3 * MINUTE_MS - 5000 - 100);
    cr_expect(tombstone_bytes(sim, other) > 0);
    for (i = 0; i < 100; i++) { /* asked from before it wakes up */
        const char *reply = sim_call(sim, sleeper, "APPEND k w");

        if (reply[0] == ':') break;
        (void)sim_run_for(sim, 5);
    }
    cr_expect(i < 100);
    is_equal(sim, 3);
    for (i = 0; i < 3; i++) {
        SAYS(sim, i, "GET k", "$1\r\nw\r\n");
        SAYS(sim, i, "GET n", "$-1\r\n");
    }
    sim_free(sim);
}

CASE(ring_forget, a_deleted_key_does_not_come_back_from_a_log)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 308, &QUICK);
    uint32_t i;

    set_keys(sim, 0, 40, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_crash(sim, 2, false);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, 0, "DEL key:0 key:1 key:2", ":3\r\n");
    SAYS(sim, 1, "SET key:3 w3", "+OK\r\n");
    (void)sim_run_for(sim, 3 * MINUTE_MS);
    cr_expect(tombstone_bytes(sim, 0) > 0);
    sim_start(sim, 2);
    is_equal(sim, 3);
    for (i = 0; i < 3; i++) {
        SAYS(sim, i, "EXISTS key:0 key:1 key:2", ":0\r\n");
        SAYS(sim, i, "GET key:3", "$2\r\nw3\r\n");
        SAYS(sim, i, "GET key:39", "$3\r\nv39\r\n");
    }
    sim_free(sim);
}

/* The segments that said what was deleted have been compacted by then. */
CASE(ring_forget, a_deleted_key_does_not_come_back_when_all_others_restarted)
{
    struct sim *sim = ring_with_logs(&SLOPPY, 3, 330, &QUICK);
    uint32_t i;

    set_keys(sim, 0, 40, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_crash(sim, 2, false);
    (void)sim_run_for(sim, 5000);
    delete_keys(sim, 20);
    (void)sim_run_for(sim, 3 * MINUTE_MS);
    cr_expect(tombstone_bytes(sim, 0) > 0);
    for (i = 0; i < 2; i++)
        (void)sim_call(sim, i, "BGREWRITEAOF");
    (void)sim_run_for(sim, MINUTE_MS / 2);
    for (i = 0; i < 2; i++)
        sim_crash(sim, i, false);
    for (i = 0; i < 2; i++)
        sim_start(sim, i);
    (void)sim_run_for(sim, MINUTE_MS / 2);
    sim_start(sim, 2);
    is_equal(sim, 3);
    SAYS(sim, 0, "DBSIZE", ":20\r\n");
    sim_free(sim);
}

/* Its slots have other owners when it comes back. */
CASE(ring_forget, a_deleted_key_does_not_come_back_into_a_larger_ring)
{
    struct sim_ring config = STRICT;
    struct sim *sim;

    config.started = 3;
    config.seeds = 3;
    sim = ring_of(&config, 4, 309);
    set_keys(sim, 0, 40, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 4u, 11u);
    (void)sim_run_for(sim, 5000);
    delete_keys(sim, 40);
    (void)sim_run_for(sim, 3 * MINUTE_MS);
    cr_expect(tombstone_bytes(sim, 0) > 0);
    sim_start(sim, 3);
    (void)sim_run_for(sim, MINUTE_MS);
    sim_heal(sim);
    is_equal(sim, 4);
    SAYS(sim, 3, "DBSIZE", ":0\r\n");
    sim_free(sim);
}

CASE(ring_forget, tombstones_go_once_the_absent_member_is_removed)
{
    struct sim *sim = ring_of(&SLOPPY, 4, 313);
    char line[64];

    set_keys(sim, 0, 40, "v");
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY REMOVE %u",
                   sim_ring_view(sim, 3)->self);
    sim_crash(sim, 3, false);
    (void)sim_run_for(sim, 5000);
    delete_keys(sim, 40);
    (void)sim_run_for(sim, 2 * MINUTE_MS);
    cr_expect(tombstone_bytes(sim, 0) > 0);
    cr_assert(sim_call(sim, 0, line)[0] != '-');
    (void)sim_run_for(sim, 2 * MINUTE_MS);
    for (uint32_t i = 0; i < 3; i++)
        cr_expect(eq(u64, tombstone_bytes(sim, i), 0), "node %u", i);
    sim_free(sim);
}

/* The owners that lack the writes start first, and elect a primary. */
CASE(ring_forget, a_ring_that_was_stopped_for_days_keeps_its_provisional_writes)
{
    enum { DAYS_MS = 2 * 24 * 60 * MINUTE_MS };
    struct sim *sim = ring_with_logs(&SLOPPY, 5, 314, &QUICK);
    uint32_t owners[3];

    owners_of(sim, 5, "k", owners);
    sim_crash(sim, owners[0], false);
    sim_crash(sim, owners[1], false);
    SAYS_SOON(sim, owners[2], "SET k v", "+OK\r\n");
    for (uint32_t i = 0; i < 5; i++) {
        if (sim_is_up(sim, i)) sim_exit(sim, i);
    }
    (void)sim_run_for(sim, DAYS_MS);
    sim_start(sim, owners[0]);
    sim_start(sim, owners[1]);
    (void)sim_run_for(sim, MINUTE_MS / 2);
    for (uint32_t i = 0; i < 5; i++) {
        if (!sim_is_up(sim, i)) sim_start(sim, i);
    }
    is_equal(sim, 5);
    SAYS(sim, owners[0], "GET k", "$1\r\nv\r\n");
    sim_free(sim);
}

/* An owner that restarted meanwhile has to hear up to where all is repaired. */
static void
one_restarts_while_another_is_away(const struct sim_ring *ring, uint64_t seed)
{
    enum { KEYS = 200 };
    struct sim *sim = ring_of(ring, 3, seed);

    set_keys(sim, 0, KEYS, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    delete_keys(sim, KEYS);
    (void)sim_run_for(sim, 3 * MINUTE_MS);
    cr_expect(tombstone_bytes(sim, 0) > 0);
    sim_crash(sim, 0, false);
    (void)sim_run_for(sim, 1000);
    sim_start(sim, 0);
    (void)sim_run_for(sim, MINUTE_MS / 2);
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 0, "DBSIZE", ":0\r\n");
    sim_free(sim);
}

CASE(ring_forget, a_deleted_key_does_not_come_back_by_who_has_restarted)
{
    one_restarts_while_another_is_away(&SLOPPY, 311);
}

/* It can't settle before the other is back. */
FULL_CASE(ring_forget, nor_by_who_has_restarted_in_strict_mode)
{
    uint64_t seed;

    for (seed = 320; seed < 324; seed++)
        one_restarts_while_another_is_away(&STRICT, seed);
}

/* A copy of a slot that has gone to others is kept while one of them can't be
 * compared with it. Who restarts then has it from its log. */
CASE(ring_forget, a_copy_kept_for_others_is_let_go_after_a_restart)
{
    struct sim_ring config = STRICT;
    struct sim *sim;
    uint32_t i;

    config.started = 3;
    config.seeds = 3;
    sim = ring_with_logs(&config, 4, 310, &QUICK);
    set_keys(sim, 0, 40, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_crash(sim, 0, false);
    (void)sim_run_for(sim, 5000);
    sim_start(sim, 3);
    (void)sim_run_for(sim, MINUTE_MS / 2);
    sim_crash(sim, 1, false);
    (void)sim_run_for(sim, 100);
    sim_start(sim, 1);
    (void)sim_run_for(sim, 5000);
    sim_start(sim, 0);
    is_equal(sim, 4);
    SAYS(sim, 0, "DEL key:0 key:1 key:2", ":3\r\n");
    (void)sim_run_for(sim, MINUTE_MS);
    for (i = 0; i < 4; i++)
        cr_expect(eq(u64, tombstone_bytes(sim, i), 0), "node %u", i);
    SAYS(sim, 1, "DBSIZE", ":37\r\n");
    sim_free(sim);
}

CASE(ring_forget, who_comes_back_in_time_brings_what_it_has)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 302);
    uint32_t i;

    for (i = 0; i < 3; i++)
        SAYS(sim, i, "CONFIG SET write-quorum 1", "+OK\r\n");
    set_keys(sim, 0, 20, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, 0, "DEL key:0", ":1\r\n");
    SAYS_SOON(sim, 2, "SET alone x", "+OK\r\n");
    (void)sim_run_for(sim, 40 * 1000);
    sim_heal(sim);
    is_equal(sim, 3);
    for (i = 0; i < 3; i++) {
        SAYS(sim, i, "GET key:0", "$-1\r\n");
        SAYS(sim, i, "GET alone", "$1\r\nx\r\n");
    }
    sim_free(sim);
}

/* The same where newcomers have taken its place in some slots meanwhile: the
 * owners there now have no round to wait for it with, and yet may not take what
 * it wrote for deleted. */
CASE(ring_forget, who_lost_slots_while_it_was_away_brings_what_it_has)
{
    struct sim_ring config = SLOPPY;
    struct sim *sim;
    char line[40];
    uint32_t i, k;

    config.started = 3;
    sim = ring_of(&config, 5, 312);
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "CONFIG SET write-quorum 1", "+OK\r\n");
    set_keys(sim, 0, 40, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 4u, 27u);
    (void)sim_run_for(sim, 2000);
    for (k = 0; k < 40; k++) {
        (void)snprintf(line, sizeof(line), "SET alone:%u x", k);
        SAYS_SOON(sim, 2, line, "+OK\r\n");
    }
    sim_start(sim, 3);
    sim_start(sim, 4);
    (void)sim_run_for(sim, MINUTE_MS / 2);
    sim_heal(sim);
    is_equal(sim, 5);
    SAYS(sim, 0, "DBSIZE", ":80\r\n");
    sim_free(sim);
}

/* forget-after is accepted, and has no effect. */
FULL_CASE(ring_forget, what_they_alone_have_stays_where_keys_were_deleted)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 303);
    uint32_t owners[3], away, two, i;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    for (i = 0; i < 5; i++)
        SAYS(sim, i, "CONFIG SET forget-after 60", "+OK\r\n");
    owners_of(sim, 5, "{k}", owners);
    two = 1u << owners[0] | 1u << owners[1];
    for (i = 0; i < 5; i++) {
        if (i != owners[2] && (two >> i & 1) == 0) break;
    }
    away = 1u << owners[2] | 1u << i;
    SAYS(sim, 0, "SET {k} v", "+OK\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, away, 31u & ~away);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, owners[2], "SET {k}alone x", "+OK\r\n");
    SAYS_SOON(sim, owners[0], "DEL {k}", ":1\r\n");
    (void)sim_run_for(sim, 4 * MINUTE_MS);
    SAYS_SOON(sim, owners[2], "SET {k}late x", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++) {
        SAYS(sim, i, "GET {k}", "$-1\r\n");
        SAYS(sim, i, "GET {k}alone", "$1\r\nx\r\n");
        SAYS(sim, i, "GET {k}late", "$1\r\nx\r\n");
    }
    sim_free(sim);
}

FULL_CASE(ring_forget,
          a_stand_in_that_was_away_for_long_hands_over_nothing_deleted)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 304);
    uint32_t owners[3], last, others, i;

    owners_of(sim, 5, "k", owners);
    last = 1u << owners[2];
    others = 31u & ~(1u << owners[0] | 1u << owners[1] | last);
    sim_partition(sim, last, 31u & ~last);
    (void)sim_run_for(sim, 2000);
    SAYS_SOON(sim, owners[0], "SET k v", "+OK\r\n");
    SAYS(sim, owners[0], "INCRBY {k}n 100", ":100\r\n");
    sim_partition(sim, others, 31u & ~others);
    (void)sim_run_for(sim, 1000);
    sim_heal(sim);
    sim_partition(sim, others, 31u & ~others);
    SAYS_SOON(sim, owners[0], "DEL k {k}n", ":2\r\n");
    (void)sim_run_for(sim, 4 * MINUTE_MS);
    SAYS(sim, owners[0], "INCR {k}n", ":1\r\n"); /* begun anew */
    sim_heal(sim);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++) {
        SAYS(sim, i, "GET k", "$-1\r\n");
        SAYS(sim, i, "GET {k}n", "$1\r\n1\r\n");
    }
    sim_free(sim);
}

CASE(ring_forget, of_two_owners_none_forgets_the_other)
{
    struct sim_ring config = STRICT;
    struct sim *sim;
    uint32_t i;

    config.replicas = 2;
    config.write_quorum = 2;
    sim = ring_of(&config, 4, 305);
    set_keys(sim, 0, 40, "v");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 3u, 12u);
    for (i = 0; i < 40; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "DEL key:%u", i);
        (void)sim_call(sim, i % 4, line); /* some succeed */
    }
    (void)sim_run_for(sim, 5 * MINUTE_MS);
    sim_heal(sim);
    is_equal(sim, 4);
    sim_free(sim);
}

/* A full cache for half an hour with one node down: 34. */
FULL_CASE(ring_forget, tombstones_stay_within_their_share_while_a_node_is_away)
{
    struct sim *sim = ring_of(&STRICT, 3, 306);
    static char line[400];
    uint64_t most = 0;
    uint32_t round, i;

    for (i = 0; i < 3; i++)
        SAYS(sim, i, "CONFIG SET maxmemory 16mb", "+OK\r\n");
    set_keys(sim, 0, 20, "v");
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    for (round = 0; round < 60; round++) {
        for (i = 0; i < 100; i++) {
            (void)snprintf(line, sizeof(line), "SET %0250u x", round * 100 + i);
            SAYS(sim, 0, line, "+OK\r\n");
            (void)snprintf(line, sizeof(line), "DEL %0250u", round * 100 + i);
            SAYS(sim, 0, line, ":1\r\n");
        }
        (void)sim_run_for(sim, 25 * 1000);
        if (tombstone_bytes(sim, 0) > most) most = tombstone_bytes(sim, 0);
    }
    /* 1.6 MB in all */
    cr_expect(most > 16 * 1024 * 1024 / 30, "%llu bytes: too few to tell",
              (unsigned long long)most);
    cr_expect(most < 16 * 1024 * 1024 / 18, "%llu bytes",
              (unsigned long long)most);
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 2, "DBSIZE", ":20\r\n");
    has_keys(sim, 2, 20, "v");
    sim_free(sim);
}

enum { BUDGET_BYTES = 16 * 1024 * 1024 / 20 };

static struct sim *
small_ring(uint32_t nodes, uint64_t seed)
{
    struct sim *sim = ring_of(&SLOPPY, nodes, seed);

    for (uint32_t i = 0; i < nodes; i++)
        SAYS(sim, i, "CONFIG SET maxmemory 16mb", "+OK\r\n");
    (void)sim_run_for(sim, MINUTE_MS / 4);
    return sim;
}

/* Delete, or let expire, twice the budget in the slot of {k}. */
static void
churn(struct sim *sim, uint32_t node)
{
    char line[2100];

    for (uint32_t i = 0; i < BUDGET_BYTES / 1000; i++) {
        (void)snprintf(line, sizeof(line), "SET {k}%02000u x PX 200", i);
        SAYS_SOON(sim, node, line, "+OK\r\n");
        (void)snprintf(line, sizeof(line), "DEL {k}%02000u", i);
        if (i % 2 == 0) SAYS(sim, node, line, ":1\r\n");
    }
    (void)sim_run_for(sim, 2000);
}

CASE(ring_forget, dead_keys_are_shed_at_the_request_of_any_owner)
{
    struct sim *sim = small_ring(3, 320);
    uint32_t owners[3];

    owners_of(sim, 3, "{k}", owners);
    SAYS(sim, owners[0], "CONFIG SET maxmemory 1gb", "+OK\r\n");
    churn(sim, 0);
    for (uint32_t i = 0; i < 3; i++)
        cr_expect(tombstone_bytes(sim, i) <= BUDGET_BYTES, "node %u", i);
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_forget, shedding_keeps_the_writes_of_a_silent_node)
{
    struct sim *sim = small_ring(3, 321);

    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 2, "CONFIG SET write-quorum 1 read-quorum 1", "+OK\r\n");
    SAYS_SOON(sim, 2, "SET {k}alone x", "+OK\r\n");
    SAYS(sim, 2, "INCRBY {k}n 5", ":5\r\n");
    (void)sim_run_for(sim, 3 * MINUTE_MS);
    churn(sim, 0);
    cr_expect(tombstone_bytes(sim, 0) <= BUDGET_BYTES);
    SAYS(sim, 0, "INCR {k}n", ":1\r\n");
    (void)sim_run_for(sim, 5000);
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 0, "GET {k}alone", "$1\r\nx\r\n");
    SAYS(sim, 0, "GET {k}n", "$1\r\n6\r\n");
    sim_free(sim);
}

CASE(ring_forget, the_expiry_of_a_shed_counter_does_not_end_its_successor)
{
    struct sim *sim = small_ring(3, 323);

    SAYS(sim, 0, "INCR {k}deleted", ":1\r\n");
    SAYS(sim, 0, "EXPIRE {k}deleted 1000", ":1\r\n");
    SAYS(sim, 0, "INCR {k}expired", ":1\r\n");
    SAYS(sim, 0, "EXPIRE {k}expired 20", ":1\r\n");
    SAYS(sim, 0, "HSET {k}map a 1", ":1\r\n");
    SAYS(sim, 0, "EXPIRE {k}map 20", ":1\r\n");
    SAYS(sim, 0, "SET {k}set 1 EX 20", "+OK\r\n");
    (void)sim_run_for(sim, 100);
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 2, "KULA.QUORUM R 1 W 1", "+OK\r\n");
    SAYS_SOON(sim, 2, "INCR {k}deleted", ":2\r\n");
    SAYS(sim, 2, "INCR {k}expired", ":2\r\n");
    SAYS(sim, 2, "HSET {k}map b 2", ":1\r\n");
    SAYS(sim, 2, "INCR {k}set", ":2\r\n");
    SAYS_SOON(sim, 0, "DEL {k}deleted", ":1\r\n");
    (void)sim_run_for(sim, MINUTE_MS / 2);
    churn(sim, 0);
    SAYS(sim, 0, "INCRBY {k}deleted 10", ":10\r\n");
    SAYS(sim, 0, "INCRBY {k}expired 10", ":10\r\n");
    SAYS(sim, 0, "HSET {k}map c 3", ":1\r\n");
    SAYS(sim, 0, "INCRBY {k}set 10", ":10\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 0, "TTL {k}deleted", ":-1\r\n");
    SAYS(sim, 0, "GET {k}expired", "$2\r\n10\r\n");
    SAYS(sim, 0, "HGET {k}map c", "$1\r\n3\r\n");
    SAYS(sim, 0, "GET {k}set", "$2\r\n10\r\n");
    sim_free(sim);
}

CASE(ring_forget, a_cache_evicts_a_write_older_than_a_shed_deletion)
{
    struct sim *sim = small_ring(4, 322);
    uint32_t owners[3], two;

    owners_of(sim, 4, "{k}", owners);
    two = 1u << owners[0] | 1u << owners[1];
    SAYS(sim, 0, "SET {k} v", "+OK\r\n");
    for (uint32_t i = 0; i < 4; i++)
        store_limit(sim_store(sim, i), 0, POLICY_ALLKEYS_LRU);
    sim_partition(sim, two, 15u & ~two);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, owners[2], "SET {k} older", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    SAYS_SOON(sim, owners[0], "DEL {k}", ":1\r\n");
    churn(sim, owners[0]);
    squeeze_memory(sim, 4, 16 << 20, 4000);
    cr_expect(tombstone_bytes(sim, owners[0]) <= BUDGET_BYTES);
    sim_heal(sim);
    is_equal(sim, 4);
    SAYS(sim, 0, "GET {k}", "$-1\r\n");
    sim_free(sim);
}

CASE(ring_forget, shedding_spares_a_prefix_that_a_silent_node_can_write)
{
    struct sim *sim = small_ring(3, 324);

    SAYS(sim, 0, "KULA.PREFIX SET {k}low r 1 w 1", "+OK\r\n");
    SAYS(sim, 0, "SET {k}low v", "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, 2, "SET {k}low older", "+OK\r\n");
    SAYS(sim, 0, "DEL {k}low", ":1\r\n");
    churn(sim, 0);
    cr_expect(tombstone_bytes(sim, 0) <= BUDGET_BYTES);
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 0, "GET {k}low", "$-1\r\n");
    sim_free(sim);
}

/* Leave about `bytes` of tombstones in a short time. */
static void
delete_quickly(struct sim *sim, uint32_t node, uint32_t bytes)
{
    static char line[20100];

    for (uint32_t i = 0; i < bytes / 20000; i++) {
        (void)snprintf(line, sizeof(line), "SET {k}%020000u x", i);
        SAYS(sim, node, line, "+OK\r\n");
        (void)snprintf(line, sizeof(line), "DEL {k}%020000u", i);
        SAYS(sim, node, line, ":1\r\n");
    }
}

CASE(ring_forget, a_spared_prefix_is_shed_before_it_fills_the_memory)
{
    struct sim *sim = small_ring(3, 325);

    SAYS(sim, 0, "KULA.PREFIX SET {k} w 1", "+OK\r\n");
    sim_crash(sim, 2, false);
    (void)sim_run_for(sim, 5000);
    delete_quickly(sim, 0, 6 * BUDGET_BYTES);
    (void)sim_run_for(sim, 2000);
    cr_expect(tombstone_bytes(sim, 0) < 5 * BUDGET_BYTES);
    sim_free(sim);
}

CASE(ring_forget, a_watch_sees_a_shed_deletion_after_a_repair_and_a_failover)
{
    struct sim *sim = small_ring(4, 326);
    uint32_t owners[3], client;

    owners_of(sim, 4, "{k}", owners);
    client = 6 - owners[0] - owners[1] - owners[2];
    cr_assert_str_eq(sim_call_on(sim, client, 1, "WATCH {k}"), "+OK\r\n");
    SAYS(sim, owners[0], "SET {k} v", "+OK\r\n");
    SAYS(sim, owners[0], "DEL {k}", ":1\r\n");
    delete_quickly(sim, owners[0], 2 * BUDGET_BYTES);
    (void)sim_run_for(sim, 2000);
    for (uint32_t i = 1; i < 3; i++) {
        sim_crash(sim, owners[i], false);
        sim_start(sim, owners[i]);
        becomes_quiet(sim, 4, QUIET_MS);
    }
    sim_crash(sim, owners[0], false);
    sim_say(sim, client, 1, "MULTI\r\nSET {k} w\r\nEXEC\r\n");
    cr_assert_str_eq(sim_hear(sim, client, 1, 3), "+OK\r\n+QUEUED\r\n*-1\r\n");
    sim_say(sim, client, 1, "WATCH {k}\r\nMULTI\r\nSET {k} w\r\nEXEC\r\n");
    cr_assert(strstr(sim_hear(sim, client, 1, 4), "*1\r\n") != NULL);
    sim_free(sim);
}

CASE(ring_forget, shedding_resumes_once_provisional_writes_have_committed)
{
    struct sim *sim = small_ring(3, 327);

    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 2, "KULA.QUORUM W 1", "+OK\r\n");
    SAYS_SOON(sim, 2, "SET alone x", "+OK\r\n");
    sim_heal(sim);
    SAYS_SOON(sim, 0, "GET alone", "$1\r\nx\r\n");
    delete_quickly(sim, 0, 2 * BUDGET_BYTES);
    (void)sim_run_for(sim, 2500);
    cr_expect(tombstone_bytes(sim, 0) <= BUDGET_BYTES);
    sim_free(sim);
}

CASE(ring_forget, a_deletion_that_a_slow_follower_lacks_is_not_shed)
{
    struct sim *sim = small_ring(4, 328);
    uint32_t owners[3], two;

    owners_of(sim, 4, "{k}", owners);
    two = 1u << owners[0] | 1u << owners[1];
    SAYS(sim, 0, "SET {k} v", "+OK\r\n");
    for (uint32_t i = 0; i < 4; i++)
        store_limit(sim_store(sim, i), 0, POLICY_VOLATILE_LRU);
    delete_quickly(sim, owners[0], BUDGET_BYTES / 2);
    sim_throttle(sim, owners[0], owners[2]);
    delete_quickly(sim, owners[0], BUDGET_BYTES / 4);
    SAYS(sim, owners[0], "DEL {k}", ":1\r\n");
    delete_quickly(sim, owners[0], 2 * BUDGET_BYTES);
    (void)sim_run_for(sim, 2500);
    cr_expect(tombstone_bytes(sim, owners[0]) > 19 * BUDGET_BYTES / 10);
    sim_partition(sim, two, 15u & ~two);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, owners[2], "EXPIRE {k} 1000", ":1\r\n");
    sim_unthrottle(sim);
    sim_heal(sim);
    is_equal(sim, 4);
    SAYS(sim, 0, "GET {k}", "$-1\r\n");
    sim_free(sim);
}
