/*
 * sloppy-quorum: what a node serves by itself, and what becomes of its writes.
 */
#include "sim/squeeze.h"
#include "sim/stories/story.h"

#include "cluster/replication/host/sets.h"
#include "node/inside.h"

#include <stdio.h>

#define OK "+OK\r\n"
#define NIL "$-1\r\n"
#define ONE "$1\r\n1\r\n"

enum {
    GOSSIP_MS = 3000,
    OUTAGE_MS = 7000,
    CALM_MS = 35000 /* after a start, until deletes leave no trace */
};

static struct sim *
lenient_ring(uint32_t nodes, uint32_t copies, const struct sim_log *log)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = (struct sim_ring){.replicas = copies, .net_delay_ms = 1};
    sim = ring_with_logs(&ring, nodes, 1, log);
    SAYS(sim, 0, "CONFIG SET sloppy-quorum 1", OK);
    SAYS(sim, 0, "MSET old 1 gone 1", OK);
    return sim;
}

static void
cut_off(struct sim *sim, uint32_t node, uint32_t nodes)
{
    (void)sim_run_for(sim, GOSSIP_MS);
    sim_partition(sim, 1U << node, ((1U << nodes) - 1) & ~(1U << node));
    (void)sim_run_for(sim, OUTAGE_MS);
}

static void
heal(struct sim *sim, uint32_t nodes)
{
    sim_heal(sim);
    (void)sim_run_for(sim, OUTAGE_MS);
    is_equal(sim, nodes);
}

static bool
is_master(struct sim *sim, uint32_t node)
{
    return strstr(sim_call(sim, node, "INFO replication"), "role:master") !=
           NULL;
}

static void
answers(struct sim *sim, uint32_t node, const char *lines, uint32_t count,
        const char *part)
{
    const char *heard;

    sim_say(sim, node, 1, lines);
    heard = sim_hear(sim, node, 1, count);
    cr_assert(strstr(heard, part) != NULL, "%s: %s", lines, heard);
}

CASE(last_node, serves_a_cache_and_grants_no_lock)
{
    for (uint32_t follows = 0; follows < 2; follows++) {
        struct sim *sim = lenient_ring(3, 3, NULL);
        uint32_t last = (primary_of(sim, 0, 3, "old") + follows) % 3;
        uint32_t other = (last + 1) % 3;

        (void)sim_run_for(sim, CALM_MS);
        cut_off(sim, last, 3);
        cr_assert(is_master(sim, last));
        SAYS(sim, last, "MGET old new", "*2\r\n" ONE NIL);
        SAYS(sim, last, "DEL gone", ":1\r\n");
        SAYS(sim, last, "KEYS *", "*1\r\n$3\r\nold\r\n");
        SAYS(sim, last, "HSET hash field 1", ":1\r\n");
        answers(sim, last, "MULTI\r\nSET new 1\r\nSET page 1\r\nEXEC\r\n", 4,
                "*2\r\n" OK OK);
        answers(sim, last, "MULTI\r\nGET old\r\nGET new\r\nEXEC\r\n", 4,
                "*2\r\n" ONE ONE);
        REFUSES(sim, last, "SET lock 1 NX", "-NOQUORUM");
        REFUSES(sim, last, "LPUSH list 1", "-NOQUORUM");
        REFUSES(sim, last, "EVAL \"redis.call('del',KEYS[1])\" 1 old",
                "-NOQUORUM");
        cr_assert(strstr(sim_call(sim, last, "KULA.STATUS"),
                         "Conditional writes (SET NX, lists, scripts) fail") !=
                  NULL);
        (void)sim_run_for(sim, 1000);
        SAYS(sim, other, "DEL page", ":0\r\n");
        SAYS(sim, other, "HDEL hash field", ":0\r\n");
        heal(sim, 3);
        SAYS(sim, other, "MGET new gone page", "*3\r\n" ONE NIL NIL);
        SAYS(sim, other, "HGET hash field", NIL);
        sim_free(sim);
    }
}

CASE(last_node, loses_to_a_delete_by_a_majority_that_was_frozen)
{
    struct sim *sim = lenient_ring(3, 3, NULL);
    uint32_t primary = primary_of(sim, 0, 3, "page"), last = (primary + 1) % 3;

    (void)sim_run_for(sim, CALM_MS);
    cr_assert(!sets_status(sim_sets(sim, primary))->may_have_forks);
    SAYS(sim, primary, "GET page", NIL);
    sim_pause(sim, primary, sim_now_ms(sim) + OUTAGE_MS + 1000);
    sim_pause(sim, (last + 1) % 3, sim_now_ms(sim) + OUTAGE_MS + 1000);
    (void)sim_run_for(sim, OUTAGE_MS);
    SAYS(sim, last, "SET page stale", OK);
    sim_partition(sim, 1U << last, 7U & ~(1U << last)); /* it cannot deliver */
    (void)sim_run_for(sim, 900);
    SAYS(sim, primary, "DEL page", ":0\r\n");
    heal(sim, 3);
    SAYS(sim, last, "GET page", NIL);
    sim_free(sim);
}

/* With default settings, the last owner serves together with a stand-in. */
CASE(last_node, with_a_stand_in_loses_to_owners_that_were_frozen)
{
    struct sim *sim = ring_of(&SLOPPY, 4, 1);
    uint32_t primary, owners[3], owners_side;

    SAYS(sim, 0, "HSET {page}hash other 1", ":1\r\n");
    (void)sim_run_for(sim, CALM_MS);
    owners_of(sim, 4, "page", owners);
    primary = owners[0];
    cr_assert(!sets_status(sim_sets(sim, primary))->may_have_forks);
    answers(sim, primary, "GET page\r\n", 1, NIL);
    sim_pause(sim, primary, sim_now_ms(sim) + OUTAGE_MS + 1000);
    sim_pause(sim, owners[1], sim_now_ms(sim) + OUTAGE_MS + 1000);
    (void)sim_run_for(sim, OUTAGE_MS);
    SAYS(sim, owners[2], "SET page stale", OK);
    SAYS(sim, owners[2], "HSET {page}hash field stale", ":1\r\n");
    owners_side = 1U << primary | 1U << owners[1];
    sim_partition(sim, owners_side,
                  15U & ~owners_side); /* nobody can deliver */
    (void)sim_run_for(sim, 900);
    answers(sim, primary, "DEL page\r\nHSET {page}hash field 1\r\n", 2,
            ":0\r\n:1\r\n");
    sim_heal(sim);
    (void)sim_run_for(sim, OUTAGE_MS);
    SAYS(sim, primary, "HGET {page}hash field", ONE);
    SAYS(sim, primary, "GET page", NIL);
    sim_free(sim);
}

#define DELETE_WATCHED(key)                                                    \
    "WATCH " key "\r\nDEL " key "\r\nMULTI\r\nPING\r\nEXEC\r\n"
#define BEFORE_EXEC OK ":0\r\n" OK "+QUEUED\r\n"

/* After a stall, the first DEL leaves a tombstone, and the others renew it. */
CASE(last_node, deleting_a_missing_key_aborts_no_exec_even_after_a_stall)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 1);
    uint32_t owners[3];

    (void)sim_run_for(sim, CALM_MS);
    owners_of(sim, 5, "page", owners);
    for (uint32_t node = 0; node < 5; node++)
        answers(sim, node, DELETE_WATCHED("{page}1"), 5,
                BEFORE_EXEC "*1\r\n+PONG\r\n");
    for (uint32_t node = 0; node < 5; node++)
        sim_pause(sim, node, sim_now_ms(sim) + 500);
    (void)sim_run_for(sim, 1000);
    for (uint32_t node = 0; node < 5; node++)
        answers(sim, node, DELETE_WATCHED("{page}2"), 5,
                BEFORE_EXEC "*1\r\n+PONG\r\n");
    /* These keys make the transaction span replica sets. */
    for (uint32_t node = 0; node < 5; node++)
        answers(sim, node, "WATCH a b c d\r\n" DELETE_WATCHED("{page}2"), 6,
                OK BEFORE_EXEC "*1\r\n+PONG\r\n");
    answers(sim, owners[0],
            "WATCH {page}2\r\nSET {page}2 v\r\nDEL {page}2\r\n" DELETE_WATCHED(
                "{page}2"),
            8, OK OK ":1\r\n" BEFORE_EXEC "*-1\r\n");
    sim_free(sim);
}

CASE(last_node, honours_every_explicit_quorum)
{
    static const char *const refused[][2] = {
        {"KULA.PREFIX SET a: r 2", "GET a:1"},
        {"KULA.PREFIX SET b: w 2", "MSET new 1 b:1 1"},
        {"KULA.PREFIX SET c: mode strict", "GET c:1"},
        {"CONFIG SET read-quorum 2", "GET old"},
        {"CONFIG SET min-replicas-to-write 1", "SET new 1"},
        {"CONFIG SET min-replicas-to-write 0 write-quorum 2", "SET new 1"}};
    struct sim *sim = lenient_ring(3, 3, NULL);

    cut_off(sim, 0, 3);
    answers(sim, 0, "KULA.QUORUM R 2\r\nGET old\r\n", 2, "-NOQUORUM");
    answers(sim, 0, "KULA.QUORUM W 2\r\nSET new 1\r\n", 2, "-NOQUORUM");
    for (uint32_t i = 0; i < ARRAY_LEN(refused); i++) {
        SAYS(sim, 0, refused[i][0], OK);
        (void)sim_run_for(sim, 500);
        REFUSES(sim, 0, refused[i][1], "-NOQUORUM");
    }
    cr_assert(!is_master(sim, 0));
    sim_free(sim);
}

CASE(last_node, serves_a_sloppy_prefix_of_a_strict_ring)
{
    struct sim *sim = lenient_ring(3, 3, NULL);

    SAYS(sim, 0, "CONFIG SET quorum-mode strict", OK);
    SAYS(sim, 0, "KULA.PREFIX SET page: mode sloppy", OK);
    cut_off(sim, 0, 3);
    cr_assert(is_master(sim, 0));
    answers(sim, 0, "SET page:1 1\r\nGET page:1\r\nGET old\r\n", 3,
            OK ONE "-NOQUORUM");
    sim_free(sim);
}

CASE(last_node, flushes)
{
    struct sim *sim = lenient_ring(3, 3, NULL);

    cut_off(sim, 0, 3);
    SAYS(sim, 0, "FLUSHDB", OK);
    SAYS(sim, 0, "SET new 1", OK);
    heal(sim, 3);
    SAYS(sim, 1, "MGET old new", "*2\r\n" NIL ONE);
    sim_free(sim);
}

CASE(last_node, serves_after_it_restarts_alone)
{
    for (uint32_t has_log = 0; has_log < 2; has_log++) {
        struct sim *sim = lenient_ring(3, 3, has_log ? &QUICK : NULL);

        cut_off(sim, 0, 3);
        SAYS(sim, 0, "SET before 1", OK);
        sim_crash(sim, 0, false);
        sim_start(sim, 0);
        (void)sim_run_for(sim, 2 * (int64_t)OUTAGE_MS);
        store_limit(sim_store(sim, 0), 0, POLICY_ALLKEYS_LRU);
        cr_assert(is_master(sim, 0));
        SAYS(sim, 0, "GET before", has_log ? ONE : NIL);
        SAYS(sim, 0, "SET after 1 EX 3600", OK);
        heal(sim, 3);
        SAYS(sim, 1, "MGET old after", "*2\r\n" ONE ONE);
        SAYS(sim, 1, "GET before", has_log ? ONE : NIL);
        sim_free(sim);
    }
}

CASE(last_node, only_a_cache_misses_the_keys_of_lost_owners)
{
    struct sim *sim = lenient_ring(2, 1, NULL);
    uint32_t last = 1 - primary_of(sim, 0, 2, "old");

    store_limit(sim_store(sim, last), 0, POLICY_VOLATILE_LRU);
    SAYS(sim, last, "KULA.PREFIX SET job: maxmemory-policy noeviction", OK);
    cut_off(sim, last, 2);
    REFUSES(sim, last, "GET old", "-NOQUORUM");
    store_limit(sim_store(sim, last), 0, POLICY_ALLKEYS_LRU);
    SAYS(sim, last, "MGET old {old}2", "*2\r\n" NIL NIL);
    SAYS(sim, last, "HGETALL {old}hash", "*0\r\n");
    SAYS(sim, last, "INCR {old}visits", ":1\r\n");
    SAYS(sim, last, "GET {old}visits", ONE);
    REFUSES(sim, last, "GET job:{old}", "-NOQUORUM");
    answers(sim, last, "KULA.QUORUM R 1\r\nGET old\r\n", 2, "-NOQUORUM");
    heal(sim, 2);
    SAYS(sim, last, "MGET old {old}visits", "*2\r\n" ONE ONE);
    sim_free(sim);
}

CASE(last_node, a_delete_outlasts_pressure_on_tombstones)
{
    struct sim *sim = lenient_ring(3, 3, NULL);
    char line[512];

    sim_set_setting(sim, SETTING_MAXMEMORY, "2mb");
    cut_off(sim, 0, 3);
    SAYS(sim, 0, "SET gone stale", OK);
    (void)sim_run_for(sim, 1000);
    SAYS(sim, 1, "DEL gone", ":1\r\n");
    for (uint32_t i = 0; i < 1000; i++) {
        (void)snprintf(line, sizeof(line), "SET %0200u 1\r\nDEL %0200u\r\n", i,
                       i);
        answers(sim, 1, line, 2, ":1");
    }
    squeeze_memory(sim, 3, 2 << 20, 3000);
    cr_assert(sim_ring_view(sim, 1)->has_pressure);
    (void)sim_run_for(sim, OUTAGE_MS);
    heal(sim, 3);
    SAYS(sim, 1, "GET gone", NIL);
    sim_free(sim);
}
