/*
 * Stories of keys: what counters, deletes, floors, clocks and commands over
 * several keys may do to each other.
 */
#include "cluster/replication/host/sets.h"
#include "sim/stories/story.h"
#include "support/scaled.h"

#include <stdio.h>
#include <stdlib.h>

enum { MINUTE_MS = 60 * 1000, HOUR_MS = SCALED(60, 10) * MINUTE_MS };

static uint32_t
all_but(uint32_t nodes, uint32_t node)
{
    return ((1u << nodes) - 1) & ~(1u << node);
}

static void
isolate(struct sim *sim, uint32_t nodes, uint32_t node)
{
    sim_partition(sim, 1u << node, all_but(nodes, node));
}

static void
gather(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)conn;
    buf_must_add(context, bytes.data, bytes.size);
}

/* Two clients ask two nodes at one moment. */
static void
ask_both(struct sim *sim, const uint32_t nodes[2], const char *const lines[2],
         struct buf replies[2])
{
    struct sim_conn *conns[2];
    uint32_t i;

    for (i = 0; i < 2; i++) {
        struct bytes end = BYTES_LIT("\r\n");

        replies[i] = (struct buf){0};
        conns[i] = sim_connect(sim, nodes[i], 0, &replies[i], NULL, gather);
        sim_send(sim, conns[i], bytes_str(lines[i]));
        sim_send(sim, conns[i], end);
    }
    (void)sim_run_for(sim, 3000);
    for (i = 0; i < 2; i++) {
        sim_disconnect(sim, conns[i]);
        buf_must_add(&replies[i], "", 1);
    }
}

/* ---- counters, strings, expiries ---- */

CASE(ring_keys, a_share_that_one_owner_missed_is_found_by_the_next_read)
{
    struct sim *sim = ring_of(&STRICT, 3, 101);
    uint32_t a = primary_of(sim, 0, 3, "n"), b = (a + 1) % 3, c = (a + 2) % 3;

    SAYS(sim, a, "INCRBY n 5", ":5\r\n");
    sim_crash(sim, a, false);
    SAYS_SOON(sim, b, "INCRBY n 3", ":8\r\n");
    sim_start(sim, a);
    is_equal(sim, 3);
    isolate(sim, 3, c);
    SAYS_SOON(sim, a, "INCRBY n 2", ":10\r\n");
    sim_heal(sim);
    isolate(sim, 3, b);
    SAYS_SOON(sim, c, "GET n", "$2\r\n10\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, b, "GET n", "$2\r\n10\r\n");
    sim_free(sim);
}

CASE(ring_keys,
     an_expiry_set_at_one_that_lags_does_not_bring_the_old_value_back)
{
    struct sim *sim = ring_of(&STRICT, 3, 102);
    uint32_t a = primary_of(sim, 0, 3, "k"), b = (a + 1) % 3, i;

    SAYS(sim, a, "SET k old", "+OK\r\n");
    isolate(sim, 3, a);
    SAYS_SOON(sim, b, "SET k new", "+OK\r\n");
    sim_heal(sim);
    SAYS_SOON(sim, a, "EXPIRE k 1000", ":1\r\n");
    is_equal(sim, 3);
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "GET k", "$3\r\nnew\r\n");
    sim_free(sim);
}

CASE(ring_keys, a_text_here_and_increments_there_end_alike_everywhere)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 103);
    uint32_t owners[3], two;
    const char *reply;
    char before[32];
    uint32_t i;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, 5, "k", owners);
    two = 1u << owners[1] | 1u << owners[2];
    sim_partition(sim, two, 31u & ~two);
    SAYS_SOON(sim, owners[0], "SET k text", "+OK\r\n");
    SAYS_SOON(sim, owners[1], "INCR k", ":1\r\n");
    sim_heal(sim);
    is_equal(sim, 5);
    (void)snprintf(before, sizeof(before), "%s", sim_call(sim, 0, "GET k"));
    for (i = 1; i < 5; i++) {
        reply = sim_call(sim, i, "GET k");
        cr_expect(strcmp(before, reply) == 0, "%s: %s", before, reply);
    }
    sim_free(sim);
}

static void
digests_are_equal(struct sim *sim, uint32_t nodes)
{
    uint32_t slot, i;

    for (slot = 0; slot < store_slot_count(sim_store(sim, 0)); slot++) {
        uint64_t first = store_digest(sim_store(sim, 0), slot);

        for (i = 1; i < nodes; i++) {
            cr_expect(store_digest(sim_store(sim, i), slot) == first,
                      "slot %u of node %u", slot, i);
        }
    }
}

/* What comparing costs all nodes in a minute. */
static uint64_t
repair_of_a_minute(struct sim *sim, uint32_t nodes)
{
    uint64_t bytes = 0;
    uint32_t i;

    for (i = 0; i < nodes; i++)
        bytes -= sets_status(sim_sets(sim, i))->sent_bytes;
    (void)sim_run_for(sim, MINUTE_MS);
    for (i = 0; i < nodes; i++)
        bytes += sets_status(sim_sets(sim, i))->sent_bytes;
    return bytes;
}

CASE(ring_keys, keys_that_expire_at_different_moments_leave_nothing_to_repair)
{
    struct sim_ring config = SLOPPY;
    uint64_t idle, after;
    struct sim *sim;
    char line[64];
    uint32_t i;

    config.clock_offset_ms = 200;
    sim = ring_of(&config, 3, 104);
    idle = repair_of_a_minute(sim, 3);
    for (i = 0; i < 100; i++) {
        (void)snprintf(line, sizeof(line), "SET e%u v PX %u", i, 500 + i * 37);
        SAYS(sim, i % 3, line, "+OK\r\n");
    }
    (void)sim_run_for(sim, 2 * MINUTE_MS);
    is_equal(sim, 3);
    digests_are_equal(sim, 3);
    after = repair_of_a_minute(sim, 3);
    cr_expect(after <= idle + idle / 10, "%llu bytes, %llu when empty",
              (unsigned long long)after, (unsigned long long)idle);
    sim_free(sim);
}

/* ---- deletes ---- */

FULL_CASE(ring_keys,
          a_hint_that_was_cut_off_does_not_bring_back_what_was_deleted)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 105);
    uint32_t owners[3], standins, i;

    owners_of(sim, 5, "k", owners);
    standins = 31u & ~(1u << owners[0] | 1u << owners[1] | 1u << owners[2]);
    isolate(sim, 5, owners[2]);
    SAYS_SOON(sim, owners[0], "SET k v", "+OK\r\n");
    sim_partition(sim, standins, 31u & ~standins);
    for (i = 0; i < 2; i++) { /* the owners see each other again */
        sim_cut(sim, owners[i], owners[2], false);
        sim_cut(sim, owners[2], owners[i], false);
    }
    SAYS_SOON(sim, owners[0], "DEL k", ":1\r\n");
    (void)sim_run_for(sim, 10 * MINUTE_MS);
    SAYS_SOON(sim, owners[2], "GET k", "$-1\r\n");
    sim_heal(sim);
    is_equal(sim, 5);
    (void)sim_run_for(sim, MINUTE_MS);
    for (i = 0; i < 5; i++)
        SAYS(sim, i, "GET k", "$-1\r\n");
    sim_free(sim);
}

CASE(ring_keys, what_one_has_that_is_no_owner_any_more_does_not_come_back)
{
    struct sim_ring config = SLOPPY;
    struct sim *sim;
    char line[32];
    uint32_t i;

    config.started = 3;
    config.seeds = 1;
    sim = ring_of(&config, 4, 106);
    set_keys(sim, 1, 60, "v");
    isolate(sim, 4, 0);
    (void)sim_run_for(sim, 6000);
    sim_start(sim, 3); /* its seed is cut off: it knocks until it is not */
    (void)sim_run_for(sim, 2000);
    for (i = 0; i < 60; i++) {
        (void)snprintf(line, sizeof(line), "DEL key:%u", i);
        SAYS_SOON(sim, 1, line, ":1\r\n");
    }
    (void)sim_run_for(sim, 3 * MINUTE_MS);
    sim_heal(sim);
    is_equal(sim, 4);
    (void)sim_run_for(sim, MINUTE_MS);
    for (i = 0; i < 4; i++)
        SAYS(sim, i, "DBSIZE", ":0\r\n");
    for (i = 0; i < 60; i++) {
        (void)snprintf(line, sizeof(line), "GET key:%u", i);
        SAYS(sim, i % 4, line, "$-1\r\n");
    }
    sim_free(sim);
}

FULL_CASE(ring_keys, a_repair_that_sat_in_a_sleeper_for_an_hour_changes_nothing)
{
    struct sim *sim = ring_of(&STRICT, 3, 107);
    uint32_t a = primary_of(sim, 0, 3, "k"), b = (a + 1) % 3, c = (a + 2) % 3;
    uint32_t i;

    isolate(sim, 3, c);
    SAYS_SOON(sim, a, "SET k v", "+OK\r\n");
    sim_heal(sim);
    (void)sim_run_for(sim, 100); /* what it missed is on its way */
    sim_pause(sim, c, sim_now_ms(sim) + HOUR_MS);
    SAYS_SOON(sim, b, "DEL k", ":1\r\n");
    (void)sim_run_for(sim, HOUR_MS);
    is_equal(sim, 3);
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "GET k", "$-1\r\n");
    sim_free(sim);
}

/* ---- flushes ---- */

CASE(ring_keys, what_is_set_after_a_flush_stays_however_clocks_differ)
{
    struct sim *sim = ring_of(&STRICT, 3, 108);
    uint32_t round, i;

    for (round = 0; round < 3; round++) {
        sim_clock_jump(sim, round, 200);
        sim_clock_jump(sim, (round + 1) % 3, -200);
        (void)sim_run_for(sim, 200);
        set_keys(sim, round, 50, "old");
        SAYS(sim, (round + 1) % 3, "FLUSHALL", "+OK\r\n");
        SAYS_SOON(sim, (round + 2) % 3, "DBSIZE", ":0\r\n");
        set_keys(sim, (round + 2) % 3, 50, "new");
        is_equal(sim, 3);
        for (i = 0; i < 3; i++)
            has_keys(sim, i, 50, "new");
    }
    sim_free(sim);
}

CASE(ring_keys, a_flush_of_one_database_leaves_the_others)
{
    struct sim *sim = ring_of(&STRICT, 3, 109);
    uint32_t i;

    set_keys(sim, 0, 20, "v");
    for (i = 0; i < 2; i++)
        (void)sim_call_on(sim, i, i, "SELECT 1");
    (void)sim_call_on(sim, 0, 0, "SET key:1 one");
    isolate(sim, 3, 2);
    (void)sim_run_for(sim, 4000);
    cr_expect(strcmp(sim_call_on(sim, 1, 1, "GET key:1"), "$3\r\none\r\n") ==
              0);
    cr_expect(strcmp(sim_call_on(sim, 1, 1, "FLUSHDB"), "+OK\r\n") == 0);
    sim_heal(sim);
    is_equal(sim, 3);
    cr_expect(strcmp(sim_call_on(sim, 0, 0, "GET key:1"), "$-1\r\n") == 0);
    for (i = 0; i < 3; i++)
        has_keys(sim, i, 20, "v");
    sim_free(sim);
}

/* The new primary has not heard of the key, nor of its database: it has not
 * been compared with the other yet. Return false if repair was faster. */
static bool
flushes_unknown_key(uint64_t seed)
{
    struct sim *sim = ring_of(&STRICT, 3, seed);
    bool is_unknown;
    uint32_t owners[3], next, last;

    owners_of(sim, 3, "k", owners);
    next = owners[1];
    last = owners[2];
    (void)sim_call_on(sim, last, 0, "SELECT 3");
    isolate(sim, 3, next);
    cr_assert(strcmp(sim_call_on(sim, last, 0, "SET k v"), "+OK\r\n") == 0);
    sim_crash(sim, owners[0], false);
    sim_slow(sim, next, last, 50);
    sim_slow(sim, last, next, 50);
    sim_heal(sim);
    is_unknown = store_count(sim_store(sim, next), 3) == 0;
    SAYS(sim, next, "FLUSHALL", "+OK\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    cr_expect(strcmp(sim_call_on(sim, last, 0, "GET k"), "$-1\r\n") == 0);
    sim_free(sim);
    return is_unknown;
}

CASE(ring_keys, a_flush_reaches_a_key_that_only_another_owner_has)
{
    uint64_t seed = 112;

    while (!flushes_unknown_key(seed++))
        cr_assert(seed < 140, "repair always came before the flush");
}

/* Of a few slots one has a single owner left, which never was its primary. */
CASE(ring_keys, a_flush_that_cannot_reach_all_slots_flushes_the_others)
{
    struct sim_config config = {
        .seed = 17, .nodes = 5, .slots = 32, .ring = &STRICT};
    struct sim *sim = sim_new(&config);
    uint64_t before;

    becomes_quiet(sim, 5, UP_MS);
    set_keys(sim, 0, 40, "v");
    sim_crash(sim, 3, true);
    sim_crash(sim, 4, true);
    (void)sim_run_for(sim, 5000);
    before = store_count(sim_store(sim, 0), 0);
    REFUSES(sim, 0, "FLUSHALL", "-UNCERTAIN");
    (void)sim_run_for(sim, 500);
    cr_assert(store_count(sim_store(sim, 0), 0) < before / 2);
    sim_free(sim);
}

/* ---- questions for one node ---- */

/* Who asks has about as many slots as the one that is asked. */
CASE(ring_keys, nobody_counts_keys_for_a_node_that_has_gone)
{
    struct buf got = {0};
    uint32_t i;

    for (i = 1; i < 5; i++) {
        struct sim *sim = ring_of(&STRICT, 5, 112 + i);
        struct sim_conn *conn = sim_connect(sim, 0, 0, &got, NULL, gather);

        set_keys(sim, 0, 200, "v");
        sim_slow(sim, i, 0, 100);
        sim_send(sim, conn, BYTES_LIT("DBSIZE\r\n"));
        (void)sim_run_for(sim, 50);
        sim_crash(sim, i, false);
        (void)sim_run_for(sim, 3000);
        buf_must_add(&got, "", 1);
        cr_expect(strcmp(got.data, ":200\r\n") == 0 ||
                      strncmp(got.data, "-NOQUORUM", 9) == 0,
                  "%s", got.data);
        got.used = 0;
        sim_disconnect(sim, conn);
        sim_free(sim);
    }
    buf_deinit(&got);
}

/* x takes next for the primary, which has heard that first is back, and passes
 * the write on: it knows nothing of what is under way to last. */
static void
write_that_is_passed_on(uint64_t seed, const char *before)
{
    struct sim *sim = ring_of(&STRICT, 4, seed);
    uint32_t owners[3], first, next, last, x = 0, i, slot, number;

    owners_of(sim, 4, "k", owners);
    first = owners[0];
    next = owners[1];
    last = owners[2];
    number = members_self_number(sim_members(sim, first));
    while (x == first || x == next || x == last)
        x++;
    sim_crash(sim, first, false);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, x, "SET k v", "+OK\r\n");
    (void)sim_call_on(sim, x, 0, before);
    for (i = 0; i < 4; i++) {
        if (i != x) sim_slow(sim, i, x, 200);
    }
    sim_start(sim, first);
    slot = store_key(sim_store(sim, x), 0, BYTES_LIT("k")).slot;
    for (i = 0; i < 60000 && sets_primary(sim_sets(sim, next), slot) != number;
         i++)
        (void)sim_run_for(sim, 1);
    cr_assert(eq(u32, primary_of(sim, next, 4, "k"), first));
    cr_assert(sets_primary(sim_sets(sim, x), slot) != number);
    sim_cut(sim, first, last, true);
    cr_expect(strcmp(sim_call_on(sim, x, 0, "SET k w"), "+OK\r\n") == 0);
    cr_expect(strcmp(sim_call_on(sim, x, 0, "WAIT 2 500"), ":2\r\n") != 0);
    sim_heal(sim);
    cr_expect(strcmp(sim_call_on(sim, x, 0, "WAIT 2 0"), ":2\r\n") == 0);
    sim_free(sim);
}

CASE(ring_keys, who_has_passed_a_write_on_does_not_say_who_has_it)
{
    write_that_is_passed_on(117, "PING");
    /* of more slots than are remembered */
    write_that_is_passed_on(117, "MSET a 1 b 2 c 3 d 4 e 5 f 6 g 7 h 8 i 9");
}

/* Where a command over several slots ran, they are no longer. */
CASE(ring_keys, who_had_borrowed_slots_says_who_has_what_was_written)
{
    struct sim *sim = ring_of(&STRICT, 3, 119);
    uint32_t i;

    for (i = 0; i < 3; i++) {
        (void)sim_call_on(sim, i, 0, "DEL a b c d");
        cr_expect(strcmp(sim_call_on(sim, i, 0, "MSETNX a 1 b 2 c 3 d 4"),
                         ":1\r\n") == 0);
        (void)sim_run_for(sim, 200);
        cr_expect(strcmp(sim_call_on(sim, i, 0, "WAIT 2 100"), ":2\r\n") == 0);
    }
    sim_free(sim);
}

/* ---- clocks ---- */

CASE(ring_keys, clocks_that_differ_or_strobe_lose_no_later_write)
{
    struct sim *sim = ring_of(&STRICT, 3, 110);
    char line[64], expected[64];
    uint32_t i, k;
    long ttl;

    sim_clock_jump(sim, 0, 200);
    sim_clock_jump(sim, 1, -200);
    for (i = 100; i < 160; i++) {
        uint32_t a = primary_of(sim, 0, 3, "k");

        if (i % 20 == 0) { /* another one mints the next */
            sim_crash(sim, a, false);
            sim_start(sim, a);
        }
        sim_clock_jump(sim, i % 3, i % 2 == 0 ? 150 : -150);
        (void)snprintf(line, sizeof(line), "SET k %u", i);
        SAYS_SOON(sim, (a + 1) % 3, line, "+OK\r\n");
        (void)snprintf(expected, sizeof(expected), "$3\r\n%u\r\n", i);
        SAYS_SOON(sim, (a + 2) % 3, "GET k", expected);
    }
    SAYS_SOON(sim, 0, "SET e v PX 5000", "+OK\r\n");
    for (k = 0; k < 3; k++) {
        ttl = strtol(sim_call(sim, k, "PTTL e") + 1, NULL, 10);
        cr_expect(ttl > 3500 && ttl < 6500, "%ld", ttl);
    }
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_keys, five_thousand_writes_of_one_moment_are_ordered)
{
    struct sim *sim = ring_of(&STRICT, 3, 111);
    uint32_t a = primary_of(sim, 0, 3, "k"), b = (a + 1) % 3, i;
    struct buf sent = {0}, got = {0};
    struct sim_conn *conn = sim_connect(sim, a, 0, &got, NULL, gather);

    for (i = 0; i < 5000; i++)
        buf_must_printf(&sent, "SET k %u\r\n", 1000 + i);
    sim_send(sim, conn, buf_bytes(&sent));
    (void)sim_run_for(sim, 5000);
    cr_expect(got.used == 5000 * strlen("+OK\r\n"), "%zu", got.used);
    SAYS(sim, b, "GET k", "$4\r\n5999\r\n");
    sim_crash(sim, a, false); /* its clock ran ahead: the next one knows */
    SAYS_SOON(sim, b, "SET k next", "+OK\r\n");
    sim_start(sim, a);
    is_equal(sim, 3);
    SAYS(sim, a, "GET k", "$4\r\nnext\r\n");
    sim_disconnect(sim, conn);
    buf_deinit(&sent);
    buf_deinit(&got);
    sim_free(sim);
}

/* Two nodes have two connections, and use one of them: which, changes as they
 * break. A later write must not overtake one that is under way on the other:
 * GETSET says which was before. */
static void
changes_connections(uint64_t seed)
{
    enum { WRITES = 1000 };
    struct sim *sim = ring_of(&STRICT, 3, seed);
    uint32_t a = primary_of(sim, 0, 3, "k"), node, i;

    for (node = 0; node < 3; node++) {
        struct buf got = {0};
        struct sim_conn *conn;
        const char *at;
        uint32_t heard = 0;

        if (node == a) continue;
        SAYS_SOON(sim, node, "SET k 0", "+OK\r\n");
        sim_slow(sim, node, a, 10);
        conn = sim_connect(sim, node, 0, &got, NULL, gather);
        for (i = 1; i <= WRITES; i++) {
            char line[32];

            (void)snprintf(line, sizeof(line), "GETSET k %u\r\n", i);
            sim_send(sim, conn, bytes_str(line));
            (void)sim_run_for(sim, 1);
            if (i % 100 == 0) sim_reset_one(sim);
        }
        (void)sim_run_for(sim, 5000);
        buf_must_add(&got, "", 1);
        for (at = got.data, i = 1; *at != '\0'; i++) {
            const char *end = strchr(at, '\n') + 1;

            if (*at == '$') {
                uint32_t before = (uint32_t)strtoul(end, NULL, 10);

                cr_expect(before < i, "node %u: %u before %u", node, before, i);
                end = strchr(end, '\n') + 1;
                heard++;
            }
            at = end;
        }
        cr_expect(i == WRITES + 1, "%u", i);
        cr_expect(heard > WRITES / 10, "%u", heard); /* not in vain */
        sim_disconnect(sim, conn);
        buf_deinit(&got);
    }
    sim_free(sim);
}

CASE(ring_keys, writes_keep_their_order_when_another_connection_takes_over)
{
    uint64_t seed;

    for (seed = 113; seed < 119; seed++)
        changes_connections(seed);
}

/* ---- promises ---- */

CASE(ring_keys, a_promise_is_kept_by_one_that_has_forgotten_it)
{
    struct sim *sim = ring_of(&STRICT, 3, 112);
    uint32_t a = primary_of(sim, 0, 3, "l"), b = (a + 1) % 3, c = (a + 2) % 3;

    SAYS(sim, a, "SET other 1", "+OK\r\n");
    isolate(sim, 3, a);
    SAYS_SOON(sim, c, "SET l c NX", "+OK\r\n"); /* promised by b */
    sim_crash(sim, b, false);
    sim_cut(sim, a, b, false);
    sim_cut(sim, b, a, false);
    sim_start(sim, b);
    (void)sim_run_for(sim, 300);
    cr_expect(strcmp(sim_call(sim, a, "SET l a NX"), "+OK\r\n") != 0);
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, a, "GET l", "$1\r\nc\r\n");
    sim_free(sim);
}

CASE(ring_keys, what_one_wrote_alone_with_its_clock_ahead_loses)
{
    struct sim *sim = ring_of(&STRICT, 3, 113);
    uint32_t a = primary_of(sim, 0, 3, "k"), b = (a + 1) % 3, i;

    SAYS(sim, a, "SET k 0", "+OK\r\n");
    sim_clock_jump(sim, a, 400);
    (void)sim_run_for(sim, 50);
    isolate(sim, 3, a);
    cr_expect(strcmp(sim_call(sim, a, "APPEND k x"), ":2\r\n") != 0);
    SAYS_SOON(sim, b, "SET k 1", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "GET k", "$1\r\n1\r\n");
    sim_free(sim);
}

/* ---- several keys ---- */

CASE(ring_keys, of_two_overlapping_msetnx_one_wins_at_most)
{
    struct sim *sim = ring_of(&STRICT, 3, 114);
    const char *lines[2];
    const uint32_t nodes[2] = {0, 1};
    struct buf replies[2];
    char first[64], second[64];
    uint32_t i, won = 0;

    lines[0] = first;
    lines[1] = second;
    for (i = 0; i < 20; i++) {
        (void)snprintf(first, sizeof(first), "MSETNX {t%u}a 1 {t%u}b 1", i, i);
        (void)snprintf(second, sizeof(second), "MSETNX {t%u}b 2 {t%u}c 2", i,
                       i);
        ask_both(sim, nodes, lines, replies);
        cr_expect(replies[0].data[1] != '1' || replies[1].data[1] != '1');
        won += replies[0].data[1] == '1' || replies[1].data[1] == '1';
        buf_deinit(&replies[0]);
        buf_deinit(&replies[1]);
    }
    cr_expect(won == 20, "%u", won);
    sim_free(sim);
}

static uint32_t
common_owners(struct sim *sim, const char *a, const char *b)
{
    uint32_t of_a[3], of_b[3], count = 0, i;

    owners_of(sim, 5, a, of_a);
    owners_of(sim, 5, b, of_b);
    for (i = 0; i < 9; i++)
        count += of_a[i / 3] == of_b[i % 3];
    return count;
}

/* It can't be compared with a second owner of both. */
CASE(ring_keys, two_keys_with_one_owner_in_common_are_read_together)
{
    struct sim *sim = ring_of(&STRICT, 5, 118);
    char key[16], line[64];
    uint32_t i = 0;

    do {
        (void)snprintf(key, sizeof(key), "b%u", i++);
    } while (common_owners(sim, "a", key) != 1);
    (void)snprintf(line, sizeof(line), "MSET a ohmytext %s mynewtext", key);
    SAYS(sim, 0, line, "+OK\r\n");
    (void)snprintf(line, sizeof(line), "LCS a %s", key);
    for (i = 0; i < 5; i++)
        SAYS(sim, i, line, "$6\r\nmytext\r\n");
    sim_free(sim);
}

CASE(ring_keys, a_renamed_key_takes_along_what_was_there_and_no_more)
{
    struct sim *sim = ring_of(&STRICT, 3, 115);
    const char *lines[2];
    const uint32_t nodes[2] = {0, 1};
    struct buf replies[2];
    char line[64], first[64], second[64], source[32], target[32];
    bool is_right;
    uint32_t i;

    lines[0] = first;
    lines[1] = second;
    for (i = 0; i < 20; i++) {
        (void)snprintf(line, sizeof(line), "SET s%u 1", i);
        SAYS_SOON(sim, 2, line, "+OK\r\n");
        (void)snprintf(first, sizeof(first), "RENAME s%u t%u", i, i);
        (void)snprintf(second, sizeof(second), "SET s%u 2", i);
        ask_both(sim, nodes, lines, replies);
        cr_expect(strncmp(replies[0].data, "+OK", 3) == 0, "%s",
                  replies[0].data);
        (void)snprintf(line, sizeof(line), "GET s%u", i);
        (void)snprintf(source, sizeof(source), "%s", sim_call(sim, 0, line));
        (void)snprintf(line, sizeof(line), "GET t%u", i);
        (void)snprintf(target, sizeof(target), "%s", sim_call(sim, 1, line));
        is_right = strcmp(target, "$1\r\n1\r\n") == 0
                       ? strcmp(source, "$1\r\n2\r\n") == 0
                       : strcmp(target, "$1\r\n2\r\n") == 0 &&
                             strcmp(source, "$-1\r\n") == 0;
        cr_expect(is_right, "%u: source %s target %s", i, source, target);
        buf_deinit(&replies[0]);
        buf_deinit(&replies[1]);
    }
    sim_free(sim);
}

CASE(ring_keys, a_transaction_whose_primary_dies_is_there_as_a_whole_or_not)
{
    uint64_t seed;

    for (seed = 116; seed < 124; seed++) {
        struct sim *sim = ring_of(&STRICT, 3, seed);
        uint32_t a = primary_of(sim, 0, 3, "{t}x");
        struct sim_conn *conn = sim_connect(sim, a, 0, NULL, NULL, NULL);
        char text[32];
        bool is_there;

        sim_send(sim, conn,
                 BYTES_LIT("MULTI\r\nSET {t}x 1\r\nINCR {t}n\r\nSET {t}y "
                           "1\r\nEXEC\r\n"));
        (void)sim_run_for(sim, 1 + (int64_t)(seed % 8));
        sim_crash(sim, a, seed % 2 == 0);
        (void)sim_run_for(sim, 5000);
        sim_disconnect(sim, conn);
        sim_start(sim, a);
        is_equal(sim, 3);
        (void)snprintf(text, sizeof(text), "%s", sim_call(sim, a, "GET {t}x"));
        is_there = strcmp(text, "$1\r\n1\r\n") == 0;
        cr_expect(is_there || strcmp(text, "$-1\r\n") == 0, "%s", text);
        SAYS(sim, a, "GET {t}n", is_there ? "$1\r\n1\r\n" : "$-1\r\n");
        SAYS(sim, a, "GET {t}y", is_there ? "$1\r\n1\r\n" : "$-1\r\n");
        sim_free(sim);
    }
}

/* ---- slots of two primaries ---- */

/* A key whose primary is this node; `number` of them are left out. */
static void
key_of_primary(struct sim *sim, uint32_t node, uint32_t number, char out[16])
{
    uint32_t i;

    for (i = 0;; i++) {
        (void)snprintf(out, 16, "key%u", i);
        if (primary_of(sim, 0, 5, out) == node && number-- == 0) return;
    }
}

static void
repeat(struct buf *out, uint32_t times, const char *command, const char *one,
       const char *two)
{
    while (times-- > 0)
        buf_must_printf(out, "COPY %s %s REPLACE\r\n%s %s x\r\n", one, two,
                        command, one);
    buf_must_add(out, "PING", 5);
}

static bool
has_failed(const struct buf *reply, uint32_t count)
{
    const char *at = reply->data;
    uint32_t lines = 0;

    for (; (at = strchr(at, '\n')) != NULL; at++)
        lines++;
    return strstr(reply->data, "-UNCERTAIN") != NULL ||
           strstr(reply->data, "-NOQUORUM") != NULL || lines != count;
}

CASE(ring_keys, two_that_keep_asking_for_each_others_slots_both_get_on)
{
    struct sim *sim = ring_of(&STRICT, 5, 131);
    const uint32_t nodes[2] = {0, 1};
    char a[16], b[16];
    struct buf lines[2] = {{0}}, replies[2];
    const char *texts[2];
    uint32_t i, k;

    key_of_primary(sim, 0, 0, a);
    key_of_primary(sim, 1, 0, b);
    SAYS(sim, 2, "PING", "+PONG\r\n");
    repeat(&lines[0], 5, "APPEND", a, b);
    repeat(&lines[1], 5, "APPEND", b, a);
    texts[0] = lines[0].data;
    texts[1] = lines[1].data;
    for (i = 0; i < 20; i++) {
        ask_both(sim, nodes, texts, replies);
        for (k = 0; k < 2; k++) {
            cr_expect(not(has_failed(&replies[k], 11)), "%u: %s", i,
                      replies[k].data);
            buf_deinit(&replies[k]);
        }
    }
    buf_deinit(&lines[0]);
    buf_deinit(&lines[1]);
    is_equal(sim, 5);
    sim_free(sim);
}

FULL_CASE(ring_keys, what_a_node_that_dies_had_leased_is_written_again)
{
    uint64_t seed;

    for (seed = 132; seed < 140; seed++) {
        struct sim *sim = ring_of(&STRICT, 5, seed);
        struct sim_conn *conn = sim_connect(sim, 0, 0, NULL, NULL, NULL);
        struct buf line = {0};
        char a[16], b[16], text[64];

        key_of_primary(sim, 0, 0, a);
        key_of_primary(sim, 1, 0, b);
        repeat(&line, 5, "APPEND", a, b);
        sim_send(sim, conn, buf_bytes(&line));
        (void)sim_run_for(sim, 2 * (int64_t)(seed - 130));
        sim_crash(sim, 0, seed % 2 == 0);
        sim_disconnect(sim, conn);
        (void)snprintf(text, sizeof(text), "SET %s there", b);
        SAYS_SOON(sim, 2, text, "+OK\r\n");
        sim_start(sim, 0);
        is_equal(sim, 5);
        (void)snprintf(text, sizeof(text), "GET %s", b);
        SAYS(sim, 0, text, "$5\r\nthere\r\n");
        buf_deinit(&line);
        sim_free(sim);
    }
}

/* DBSIZE makes it one that is run command by command. */
CASE(ring_keys, a_long_transaction_is_run_to_its_end)
{
    enum { SETS = 5000 };
    struct sim *sim = ring_of(&SLOPPY, 3, 271);
    struct buf got = {0}, sent = {0};
    struct sim_conn *conn = sim_connect(sim, 0, 0, &got, NULL, gather);
    uint32_t i;

    buf_must_printf(&sent, "MULTI\r\nDBSIZE\r\n");
    for (i = 0; i < SETS; i++)
        buf_must_printf(&sent, "SET key:%u v\r\n", i);
    buf_must_printf(&sent, "EXEC\r\n");
    sim_send(sim, conn, buf_bytes(&sent));
    (void)sim_run_for(sim, 300000);
    buf_must_add(&got, "", 1);
    cr_expect(strstr(got.data, "*5001\r\n:0\r\n+OK\r\n") != NULL);
    SAYS(sim, 1, "DBSIZE", ":5000\r\n");
    sim_disconnect(sim, conn);
    buf_deinit(&sent);
    buf_deinit(&got);
    sim_free(sim);
}

/* ---- transactions that speak of the connection ---- */

/* On a connection of worker 0 of two. */
static const char *
transaction(struct sim *sim, const char *first, const char *second)
{
    cr_assert(strcmp(sim_call_on(sim, 0, 0, "MULTI"), "+OK\r\n") == 0);
    cr_assert(strcmp(sim_call_on(sim, 0, 0, first), "+QUEUED\r\n") == 0);
    cr_assert(strcmp(sim_call_on(sim, 0, 0, second), "+QUEUED\r\n") == 0);
    return sim_call_on(sim, 0, 0, "EXEC");
}

static struct sim *
ring_of_two_workers(uint64_t seed)
{
    struct sim_config config = {
        .seed = seed, .nodes = 3, .workers = 2, .ring = &SLOPPY};
    struct sim *sim = sim_new(&config);

    becomes_quiet(sim, 3, UP_MS);
    return sim;
}

CASE(ring_exec, what_it_says_of_the_connection_is_done_to_the_clients_own)
{
    struct sim *sim = ring_of_two_workers(272);
    const char *reply;

    reply = transaction(sim, "CLIENT SETNAME me", "SET k v");
    cr_expect(eq(str, (char *)(uintptr_t)reply, "*2\r\n+OK\r\n+OK\r\n"));
    reply = sim_call_on(sim, 0, 0, "CLIENT GETNAME");
    cr_expect(eq(str, (char *)(uintptr_t)reply, "$2\r\nme\r\n"));
    reply = transaction(sim, "SET k v", "CLIENT LIST");
    cr_expect(strncmp(reply, "*2\r\n+OK\r\n$", 10) == 0, "%s", reply);
    cr_expect(strstr(reply, " name=me ") != NULL, "%s", reply);
    reply = transaction(sim, "HELLO 3", "GET none");
    cr_expect(strncmp(reply, "*2\r\n%7\r\n", 8) == 0, "%s", reply);
    cr_expect(strstr(reply, "_\r\n") != NULL, "%s", reply);
    sim_free(sim);
}

CASE(ring_exec, a_client_that_kills_itself_has_the_reply_first)
{
    struct sim *sim = ring_of_two_workers(273);
    const char *reply =
        transaction(sim, "SET k v", "CLIENT KILL TYPE normal SKIPME no");

    cr_expect(eq(str, (char *)(uintptr_t)reply, "*2\r\n+OK\r\n:1\r\n"));
    (void)sim_run_for(sim, 100);
    reply = sim_call_on(sim, 0, 1, "CLIENT LIST");
    cr_expect(strstr(reply, "id=1 ") == NULL, "%s", reply);
    sim_free(sim);
}

CASE(ring_exec, debug_sleep_lets_the_client_wait)
{
    struct sim *sim = ring_of_two_workers(274);
    const char *reply;
    int64_t from_ms;

    sim_set_setting(sim, SETTING_ENABLE_DEBUG_COMMAND, "yes");
    reply = transaction(sim, "SET k v", "DEBUG SLEEP 5");
    cr_expect(eq(str, (char *)(uintptr_t)reply, "*2\r\n+OK\r\n+OK\r\n"));
    from_ms = sim_now_ms(sim);
    (void)sim_call_on(sim, 0, 0, "PING");
    cr_expect(gt(i64, sim_now_ms(sim), from_ms + 4000));
    sim_free(sim);
}

CASE(ring_exec, it_is_run_to_its_end_when_the_client_has_gone)
{
    struct sim *sim = ring_of_two_workers(275);
    struct buf got = {0};
    struct sim_conn *conn = sim_connect(sim, 0, 0, &got, NULL, gather);

    sim_set_setting(sim, SETTING_ENABLE_DEBUG_COMMAND, "yes");
    sim_send(sim, conn,
             BYTES_LIT("MULTI\r\nSET k v\r\nDEBUG SLEEP 5\r\nCLIENT LIST\r\n"
                       "CLIENT SETNAME me\r\nSET k w\r\nEXEC\r\n"));
    (void)sim_run_for(sim, 1);
    sim_disconnect(sim, conn);
    buf_must_add(&got, "", 1);
    cr_expect(strstr(got.data, "*5") == NULL, "too late");
    SAYS_SOON(sim, 0, "GET k", "$1\r\nw\r\n");
    buf_deinit(&got);
    sim_free(sim);
}

/* More than fit into the ring at once; most of other keys, some of the same. */
CASE(ring_keys, thousands_in_one_go_are_answered_in_their_order)
{
    enum { COMMANDS = 6000, KEYS = 150 };
    static uint32_t counts[KEYS], texts[KEYS];
    struct sim *sim = ring_of(&SLOPPY, 3, 272);
    struct buf got = {0}, sent = {0}, wanted = {0};
    struct sim_conn *conn = sim_connect(sim, 1, 0, &got, NULL, gather);
    uint32_t i;

    memset(counts, 0, sizeof(counts));
    memset(texts, 0, sizeof(texts));
    for (i = 0; i < COMMANDS; i++) {
        uint32_t key = i * i % KEYS;

        if (i % 4 == 0) {
            buf_must_printf(&sent, "INCR n:%u\r\n", key);
            buf_must_printf(&wanted, ":%u\r\n", ++counts[key]);
        } else if (i % 4 == 1) {
            texts[key] = 1000 + i;
            buf_must_printf(&sent, "SET t:%u %u\r\n", key, texts[key]);
            buf_must_printf(&wanted, "+OK\r\n");
        } else if (i % 4 == 2 || texts[key] == 0) {
            buf_must_printf(&sent, "SET other:%u v\r\n", i);
            buf_must_printf(&wanted, "+OK\r\n");
        } else {
            buf_must_printf(
                &sent, i % 400 == 3 ? "MGET t:%u\r\n" : "GET t:%u\r\n", key);
            buf_must_printf(
                &wanted, i % 400 == 3 ? "*1\r\n$4\r\n%u\r\n" : "$4\r\n%u\r\n",
                texts[key]);
        }
    }
    sim_send(sim, conn, buf_bytes(&sent));
    (void)sim_run_for(sim, 60 * 1000);
    cr_expect(bytes_equal(buf_bytes(&got), buf_bytes(&wanted)));
    sim_disconnect(sim, conn);
    buf_deinit(&sent);
    buf_deinit(&got);
    buf_deinit(&wanted);
    sim_free(sim);
}

/* Of many large keys only those are fetched whose slots have just got another
 * primary. */
CASE(ring_keys, one_open_slot_does_not_fetch_all_keys_of_a_command)
{
    enum { KEYS = 60, VALUE = 100 * 1000 };
    struct sim *sim = ring_of(&SLOPPY, 3, 441);
    uint32_t last = primary_of(sim, 0, 3, "key:0"), other = (last + 1) % 3, i;
    static char line[VALUE + 64];
    struct buf del = {0};

    for (i = 0; i < KEYS; i++) {
        int head = snprintf(line, sizeof(line), "SET key:%u ", i);

        memset(line + head, 'a' + (int)i % 26, VALUE);
        line[head + VALUE] = '\0';
        SAYS(sim, other, line, "+OK\r\n");
    }
    (void)sim_run_for(sim, 2000);
    buf_must_printf(&del, "DEL");
    for (i = 0; i < KEYS; i++)
        buf_must_printf(&del, " key:%u", i);
    buf_must_add(&del, "", 1);
    /* the third has to be compared with: it lacks a write, and is slow */
    sim_slow(sim, last, 3 - last - other, 5000);
    SAYS(sim, last, "SET key:0 new", "+OK\r\n");
    sim_slow(sim, 3 - last - other, other, 100);
    sim_crash(sim, last, false);
    (void)call_until(sim, other, del.data, ":0\r\n", 10000);
    cr_expect(lt(sz, sim_unsent_most(sim), (size_t)KEYS * VALUE / 4));
    buf_deinit(&del);
    sim_free(sim);
}
