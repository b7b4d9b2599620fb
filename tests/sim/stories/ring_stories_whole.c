/*
 * Stories of commands over all keys, or over several at once.
 */
#include "sim/stories/story.h"

#include "base/memory.h"
#include "support/scaled.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 200, MANY = SCALED(65000, 25000) };

/* How many of key:0 .. key:199 a scan names that begins at this node. */
static uint32_t
scan_all(struct sim *sim, uint32_t node, uint32_t *calls)
{
    char cursor[32] = "0", line[64], name[32];
    bool seen[KEYS] = {false};
    uint32_t count = 0, i;

    *calls = 0;
    do {
        const char *reply, *at;

        (void)snprintf(line, sizeof(line), "SCAN %s COUNT 7", cursor);
        reply = sim_call(sim, node, line);
        cr_assert(strncmp(reply, "*2\r\n$", 5) == 0, "%.60s", reply);
        at = strstr(reply + 4, "\r\n") + 2;
        (void)snprintf(cursor, sizeof(cursor), "%.*s",
                       (int)(strstr(at, "\r\n") - at), at);
        for (i = 0; i < KEYS; i++) {
            (void)snprintf(name, sizeof(name), "\r\nkey:%u\r\n", i);
            if (strstr(at, name) != NULL) seen[i] = true;
        }
    } while (strcmp(cursor, "0") != 0 && ++*calls < 10000);
    for (i = 0; i < KEYS; i++)
        count += seen[i];
    return count;
}

/* No node owns all slots. */
CASE(ring_whole, a_scan_names_the_keys_of_all_nodes)
{
    struct sim *sim = ring_of(&STRICT, 5, 351);
    uint32_t i, calls;

    set_keys(sim, 0, KEYS, "v");
    for (i = 0; i < 5; i++)
        cr_expect(eq(u32, scan_all(sim, i, &calls), KEYS), "from node %u", i);
    sim_free(sim);
}

CASE(ring_whole, a_scan_of_few_keys_takes_few_calls)
{
    struct sim *sim = ring_of(&STRICT, 5, 353);
    uint32_t i, calls;

    for (i = 0; i < 5; i++) {
        cr_expect(eq(u32, scan_all(sim, i, &calls), 0));
        cr_expect(le(u32, calls, 1), "node %u", i);
    }
    set_keys(sim, 0, 2, "v");
    SAYS(sim, 0, "SET *0 v", "+OK\r\n"); /* looks like the end of a reply */
    for (i = 0; i < 5; i++) {
        cr_expect(eq(u32, scan_all(sim, i, &calls), 2));
        cr_expect(le(u32, calls, 5), "node %u", i);
    }
    sim_free(sim);
}

CASE(ring_whole, a_scan_through_who_returns_names_all_keys)
{
    struct sim *sim = ring_of(&STRICT, 3, 352);
    uint32_t i, calls;

    set_keys(sim, 0, KEYS, "v");
    sim_crash(sim, 1, false);
    (void)sim_run_for(sim, 5000);
    sim_start(sim, 1);
    for (i = 0; i < 100; i++) { /* until it answers */
        if (sim_call(sim, 1, "DBSIZE")[0] == ':') break;
        (void)sim_run_for(sim, 10);
    }
    for (i = 0; i < 10; i++)
        cr_expect(eq(u32, scan_all(sim, 1, &calls), KEYS), "scan %u", i);
    sim_free(sim);
}

/* Return true if the reply is right, false if the node refused to answer. */
static bool
is_exact(const char *reply, const char *prefix)
{
    if (reply[0] == '-') return false;
    cr_assert(strncmp(reply, prefix, strlen(prefix)) == 0, "%.20s", reply);
    return true;
}

/* Database 0 has KEYS keys and database 1 has one. False: some were refused. */
static bool
sees_each_key_once(struct sim *sim, uint32_t node)
{
    const char *reply = sim_call(sim, node, "KEYS *");
    char name[32];
    uint32_t i;

    if (!is_exact(reply, "*200\r\n")) return false;
    for (i = 0; i < KEYS; i++) {
        (void)snprintf(name, sizeof(name), "\r\nkey:%u\r\n", i);
        cr_assert(strstr(reply, name) != NULL, "key:%u is missing", i);
    }
    return is_exact(sim_call(sim, node, "DBSIZE"), ":200\r\n") &&
           is_exact(sim_call_on(sim, node, 0, "SELECT 1"), "+OK") &&
           is_exact(sim_call_on(sim, node, 0, "RANDOMKEY"), "$4\r\nonly");
}

static struct sim *
five_nodes_with_keys(const struct sim_log *log, uint64_t seed)
{
    struct sim *sim = ring_with_logs(&SLOPPY, 5, seed, log);

    set_keys(sim, 0, KEYS, "v");
    sim_say(sim, 0, 0, "SELECT 1\r\nSET only v\r\n");
    cr_assert(is_exact(sim_hear(sim, 0, 0, 2), "+OK\r\n+OK\r\n"));
    becomes_quiet(sim, 5, QUIET_MS);
    return sim;
}

FULL_CASE(ring_whole, each_key_is_seen_once_during_a_rolling_restart)
{
    uint32_t run, node, i, calls;

    for (run = 0; run < 4; run++) {
        struct sim *sim =
            five_nodes_with_keys(run % 2 ? &QUICK : NULL, 360 + run);

        for (node = 0; node < 5; node++) {
            uint32_t answered[2] = {0}; /* by it, and by its neighbour */

            sim_crash(sim, node, false);
            (void)sim_run_for(sim, 500);
            sim_start(sim, node);
            for (i = 0; i < 60 || (answered[0] == 0 && i < 600); i++) {
                uint32_t asked = (node + i % 2) % 5;

                if (!sees_each_key_once(sim, asked)) continue;
                answered[i % 2]++;
                if (run >= 2 && i % 5 == 0)
                    cr_assert(eq(u32, scan_all(sim, asked, &calls), KEYS));
            }
            cr_expect(gt(u32, answered[0], 0));
            cr_expect(eq(u32, answered[1], i / 2));
            becomes_quiet(sim, 5, QUIET_MS);
        }
        sim_free(sim);
    }
}

CASE(ring_whole, each_key_is_seen_once_while_nodes_disagree_about_primaries)
{
    struct sim *sim = five_nodes_with_keys(NULL, 365);
    uint32_t node, calls;

    sim_partition(sim, 1u << 1, 1u << 2);
    (void)sim_run_for(sim, 10000);
    for (node = 0; node < 5; node++) {
        cr_expect(sees_each_key_once(sim, node), "node %u", node);
        cr_expect(eq(u32, scan_all(sim, node, &calls), KEYS));
    }
    sim_free(sim);
}

static const char *const LISTINGS[] = {"KEYS *", "DBSIZE", "RANDOMKEY",
                                       "SCAN 0", "SCAN 1"};

static void
replaced_primary_lists_nothing(const struct sim_ring *ring, const char *setup)
{
    for (uint32_t i = 0; i < ARRAY_LEN(LISTINGS); i++) {
        struct sim *sim = ring_of(ring, 3, 360 + i);
        uint32_t old = primary_of(sim, 0, 3, "k");
        char line[32];

        if (setup != NULL) SAYS(sim, old, setup, "+OK\r\n");
        SAYS(sim, old, "CONFIG SET quorum-timeout-ms 100", "+OK\r\n");
        (void)sim_run_for(sim, 2000);
        (void)sim_call_on(sim, old, 0, "PING");
        sim_partition(sim, 1U << old, 7 & ~(1U << old));
        (void)snprintf(line, sizeof(line), "%s\r\n", LISTINGS[i]);
        sim_say(sim, old, 0, line);
        cr_assert(sim_hear(sim, old, 0, 1)[0] == '-', "%s", LISTINGS[i]);
        sim_free(sim);
    }
}

/* The primary still hears its followers, so it seems to have its quorum. */
CASE(ring_whole, a_short_one_way_partition_only_delays_a_strict_listing)
{
    struct sim *sim = ring_of(&STRICT, 3, 365);
    uint32_t primary = primary_of(sim, 0, 3, "k");

    SAYS(sim, primary, "SET k v", "+OK\r\n");
    sim_cut(sim, primary, (primary + 1) % 3, true);
    sim_cut(sim, primary, (primary + 2) % 3, true);
    sim_say(sim, primary, 0, "DBSIZE\r\n");
    (void)sim_run_for(sim, 1900);
    sim_heal(sim);
    cr_assert(strcmp(sim_hear(sim, primary, 0, 1), ":1\r\n") == 0);
    sim_free(sim);
}

CASE(ring_whole, a_replaced_primary_lists_nothing_in_strict_mode)
{
    replaced_primary_lists_nothing(&STRICT, NULL);
}

CASE(ring_whole, a_replaced_primary_lists_nothing_with_a_strict_prefix)
{
    replaced_primary_lists_nothing(&SLOPPY, "KULA.PREFIX SET k MODE strict");
}

CASE(ring_whole, without_a_quorum_a_pattern_must_exclude_strict_prefixes)
{
    static const char *const refused[] = {
        "KEYS *",
        "KEYS lo*",
        "KEYS lock:1",
        "KEYS [l]ock:*",
        "DBSIZE",
        "RANDOMKEY",
        "SCAN 0",
        "SCAN 1 MATCH page* MATCH lock:*",
        "EVAL \"return redis.call('KEYS','lock:*')\" 0"};
    const struct sim_ring ring = {.replicas = 3, .net_delay_ms = 1};
    struct sim *sim = ring_of(&ring, 3, 367);

    SAYS(sim, 0, "CONFIG SET sloppy-quorum 1", "+OK\r\n");
    SAYS(sim, 0, "KULA.PREFIX SET lock: MODE strict", "+OK\r\n");
    SAYS(sim, 0, "KULA.PREFIX SET lock:soft: MODE sloppy", "+OK\r\n");
    sim_crash(sim, 1, false);
    sim_crash(sim, 2, false);
    SAYS_SOON(sim, 0, "SET page v", "+OK\r\n");
    SAYS(sim, 0, "KEYS p*", "*1\r\n$4\r\npage\r\n");
    SAYS(sim, 0, "KEYS lock:soft:*", "*0\r\n");
    cr_assert(sim_call(sim, 0, "SCAN 0 COUNT 10 MATCH p*")[0] == '*');
    for (uint32_t i = 0; i < ARRAY_LEN(refused); i++)
        cr_assert(sim_call(sim, 0, refused[i])[0] == '-', "%s", refused[i]);
    sim_free(sim);
}

CASE(ring_whole, a_strict_connection_lists_no_keys_without_a_quorum)
{
    const struct sim_ring unset = {.replicas = 3};
    struct sim *sim = ring_of(&unset, 3, 366);

    SAYS(sim, 0, "CONFIG SET sloppy-quorum 1", "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    sim_crash(sim, 1, false);
    sim_crash(sim, 2, false);
    SAYS_SOON(sim, 0, "SET k v", "+OK\r\n");
    SAYS(sim, 0, "DBSIZE", ":1\r\n");
    for (uint32_t i = 0; i < ARRAY_LEN(LISTINGS); i++) {
        (void)sim_call_on(sim, 0, i, "KULA.QUORUM MODE strict");
        cr_assert(sim_call_on(sim, 0, i, LISTINGS[i])[0] == '-', "%s",
                  LISTINGS[i]);
    }
    sim_free(sim);
}

CASE(ring_whole, an_empty_pattern_matches_only_the_empty_key)
{
    struct sim *sim = five_nodes_with_keys(NULL, 366);

    SAYS(sim, 0, "SET \"\" v", "+OK\r\n");
    SAYS(sim, 0, "KEYS \"\"", "*1\r\n$0\r\n\r\n");
    cr_expect(is_exact(sim_call(sim, 0, "KEYS *"), "*201\r\n"));
    sim_free(sim);
}

/* Older nodes give the same error, which the coordinator relies on. */
CASE(ring_whole, clients_cannot_assign_slots)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 367);

    SAYS(sim, 0, "SCAN slots 12345678 kula.count", "-ERR invalid cursor\r\n");
    SAYS(sim, 0, "MULTI", "+OK\r\n");
    SAYS(sim, 0, "SCAN slots 12345678 kula.count", "+QUEUED\r\n");
    SAYS(sim, 0, "DBSIZE", "+QUEUED\r\n");
    SAYS(sim, 0, "EXEC", "*2\r\n-ERR invalid cursor\r\n:0\r\n");
    sim_free(sim);
}

/* Some slots have no primary yet when it begins. */
CASE(ring_whole, what_is_written_behind_flushall_stays)
{
    uint32_t turn, i;

    for (turn = 0; turn < 10; turn++) {
        struct sim *sim = ring_of(&SLOPPY, 3, 353 + turn);
        char line[64];

        set_keys(sim, 0, 20, "v");
        sim_crash(sim, 2, false);
        (void)sim_run_for(sim, 5 * turn);
        for (i = 0; i < 20; i++) {
            const char *reply;

            /* one behind the other, on one connection */
            (void)snprintf(line, sizeof(line), "FLUSHALL\r\nSET key:%u w\r\n",
                           i);
            sim_say(sim, 0, 0, line);
            reply = sim_hear(sim, 0, 0, 2);
            if (strcmp(reply, "+OK\r\n+OK\r\n") != 0) continue;
            (void)snprintf(line, sizeof(line), "GET key:%u", i);
            SAYS(sim, 0, line, "$1\r\nw\r\n");
        }
        sim_free(sim);
    }
}

/* A node that is cut off runs it, and nobody takes what it has changed. */
CASE(ring_whole, a_rename_that_fails_loses_no_value)
{
    static char line[6000];
    uint32_t turn;

    for (turn = 0; turn < 12; turn++) {
        struct sim *sim = ring_of(&STRICT, 3, 371 + turn);
        uint32_t primary = primary_of(sim, 0, 3, "{t}a"), i, there = 0;

        (void)snprintf(line, sizeof(line), "SET {t}a %05000u", turn);
        SAYS(sim, 0, line, "+OK\r\n");
        (void)sim_run_for(sim, 1000);
        sim_partition(sim, 1u << primary, 7u & ~(1u << primary));
        sim_say(sim, primary, 0, "RENAME {t}a {t}b\r\n");
        (void)sim_run_for(sim, 450 + 50 * turn);
        sim_heal(sim);
        is_equal(sim, 3);
        for (i = 0; i < 3; i++) {
            const char *reply = sim_call(sim, i, "EXISTS {t}a {t}b");

            there += reply[0] == ':' && reply[1] != '0';
        }
        cr_expect(eq(u32, there, 3), "turn %u", turn);
        sim_free(sim);
    }
}

/* What a promiser has in another database than the client's is not overlooked
 * either. */
CASE(ring_whole, a_lock_in_another_database_is_not_granted_twice)
{
    struct sim *sim = ring_of(&STRICT, 3, 391);
    uint32_t owners[3], i;
    const char *reply = "";

    owners_of(sim, 3, "k", owners);
    sim_cut(sim, owners[0], owners[1], true);
    sim_cut(sim, owners[1], owners[0], true);
    (void)sim_call_on(sim, owners[0], 0, "SELECT 1");
    cr_assert(strcmp(sim_call_on(sim, owners[0], 0, "SET k x NX"), "+OK\r\n") ==
              0);
    sim_crash(sim, owners[0], false);
    for (i = 0; i < 2000 && reply[0] != '*'; i++) {
        (void)sim_call_on(sim, owners[1], 1, "MULTI");
        (void)sim_call_on(sim, owners[1], 1, "SELECT 1");
        (void)sim_call_on(sim, owners[1], 1, "SET k y NX");
        reply = sim_call_on(sim, owners[1], 1, "EXEC");
    }
    cr_expect(strcmp(reply, "*2\r\n+OK\r\n$-1\r\n") == 0, "%s", reply);
    sim_free(sim);
}

static void
set_many(struct sim *sim, uint32_t from, uint32_t to)
{
    char *line = mem_must(1000);
    uint32_t i;

    for (i = from; i < to;) {
        int size = snprintf(line, 1000, "MSET");

        for (; i < to && size < 180; i++)
            size += snprintf(line + size, 90, " many:%u v", i);
        SAYS(sim, i % 3, line, "+OK\r\n");
    }
    mem_free(line);
}

FULL_CASE(ring_whole, many_keys_are_flushed_at_once)
{
    struct sim *sim = ring_of(&STRICT, 3, 354);
    uint32_t i;

    set_many(sim, 0, MANY);
    SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "DBSIZE", ":0\r\n");
    set_many(sim, 0, MANY);
    SAYS(sim, 0, "SELECT 1", "+OK\r\n");
    SAYS(sim, 0, "SET other v", "+OK\r\n");
    SAYS(sim, 0, "SELECT 0", "+OK\r\n");
    sim_crash(sim, 2, true);
    SAYS_SOON(sim, 0, "FLUSHDB", "+OK\r\n"); /* once it is known to be gone */
    SAYS(sim, 1, "SET new v", "+OK\r\n");
    sim_start(sim, 2);
    becomes_quiet(sim, 3, QUIET_MS);
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "DBSIZE", ":1\r\n");
    SAYS(sim, 0, "SELECT 1", "+OK\r\n");
    SAYS(sim, 0, "GET other", "$1\r\nv\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* Each round but the first of a command over all keys is a retry. */
static uint64_t
retries(struct sim *sim)
{
    const char *at = strstr(sim_call(sim, 0, "INFO ring"), "retries:");

    cr_assert(at != NULL);
    return strtoull(at + strlen("retries:"), NULL, 10);
}

/* Without a quorum, a flush is mergeable, and takes a range of slots at a time.
 */
FULL_CASE(ring_whole, many_keys_are_flushed_in_rounds)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 355);
    uint64_t before;

    set_many(sim, 0, MANY);
    SAYS(sim, 0, "CONFIG SET sloppy-quorum 0", "+OK\r\n");
    SAYS(sim, 0, "KULA.QUORUM R 1 W 1", "+OK\r\n");
    sim_crash(sim, 1, true);
    sim_crash(sim, 2, true);
    (void)sim_run_for(sim, 10 * 1000);
    before = retries(sim);
    SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    cr_expect(gt(u64, retries(sim), before));
    sim_start(sim, 1);
    sim_start(sim, 2);
    becomes_quiet(sim, 3, QUIET_MS);
    for (uint32_t i = 0; i < 3; i++)
        SAYS(sim, i, "DBSIZE", ":0\r\n");
    sim_free(sim);
}

/* A borrower's write is acknowledged before the slot's primary has it. */
CASE(ring_whole, keys_sees_what_a_borrower_has_written)
{
    char line[96];

    for (uint32_t nodes = 3; nodes <= 5; nodes += 2) {
        struct sim *sim = ring_of(&SLOPPY, nodes, 1);

        sim_slow(sim, 1, 0, 20);
        sim_slow(sim, 0, 1, 20);
        for (uint32_t i = 0; i < 60; i++) {
            (void)snprintf(line, sizeof(line), "MSETNX %u:a 1 %u:other 2", i,
                           i);
            SAYS(sim, 2, line, ":1\r\n");
            (void)snprintf(line, sizeof(line),
                           "EVAL \"return #redis.call('KEYS', '%u:*')\" 0", i);
            SAYS(sim, nodes == 3 ? i % 3 : 2, line, ":2\r\n");
        }
        sim_free(sim);
    }
}

enum { LARGE_BYTES = 40000 };

static int32_t large_left; /* allocations before the one that fails */

static bool
fails_one_large(size_t size)
{
    return size >= LARGE_BYTES && size < LARGE_BYTES + 100 && large_left-- == 0;
}

static void
has_counted(struct sim *sim, uint32_t count)
{
    char reply[16];

    (void)snprintf(reply, sizeof(reply), ":%u\r\n", count);
    for (uint32_t node = 0; node < 3; node++) {
        SAYS_SOON(sim, node, "INCRBY {t}count 0", reply);
        SAYS(sim, node, "LLEN {t}list", reply);
    }
}

/* The script is so long that it is staged, and committed afterwards. */
CASE(ring_whole, a_commit_without_memory_changes_nothing)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 1, &QUICK);
    uint32_t done = 0, refused = 0;
    int32_t skipped = 0;

    /* The buffers that carry entries must not fail, so they grow first. */
    SAYS(sim, 0, "SETRANGE {t}large 99999 x", ":100000\r\n");
    SAYS(sim, 0, "BITOP NOT {t}large {t}large", ":100000\r\n");
    do {
        const char *reply;

        large_left = skipped++;
        mem_set_fault(fails_one_large);
        reply = sim_call(sim, primary_of(sim, 0, 3, "{t}"),
                         "EVAL \"for i = 1, 1000 do redis.call('PING') end "
                         "redis.call('INCR', KEYS[1]) "
                         "redis.call('RPUSH', KEYS[2], 'x') "
                         "redis.call('SET', KEYS[3], string.rep('x', 40000)) "
                         "return 1\" 3 {t}count {t}list {t}large");
        mem_set_fault(NULL);
        done += reply[0] == ':';
        refused += strncmp(reply, "-OOM", 4) == 0;
        cr_expect(strncmp(reply, "-UNCERTAIN", 10) != 0, "%s", reply);
        has_counted(sim, done);
    } while (large_left < 0);
    cr_assert(done > 0 && refused > 0);
    for (uint32_t node = 0; node < 3; node++)
        sim_crash(sim, node, false);
    for (uint32_t node = 0; node < 3; node++)
        sim_start(sim, node);
    is_equal(sim, 3);
    has_counted(sim, done);
    sim_free(sim);
}
