/*
 * Stories of what can happen before and during a search. In the simulator, a
 * step of a scan takes a millisecond.
 */
#include "base/lock_order.h"
#include "sim/stories/coord_probe.h"
#include "sim/stories/story.h"
#include "sim/threads.h"

#include <stdio.h>

enum { DOCUMENTS = 200, FIRST = 100, SLOW_WORDS = 120, SOON_MS = 60 };

#define OK "+OK\r\n"
#define ALL "*1\r\n:200\r\n"
#define COUNT "FT.SEARCH i * LIMIT 0 0"

#define HEARS(sim, node, count, reply)                                         \
    cr_assert_str_eq(sim_hear(sim, node, 0, count), reply)

/* Write d:100 to d:299. Each has its number in `n`. */
static void
write_documents(struct sim *sim, uint32_t node)
{
    struct buf lines = {0};

    for (uint32_t i = FIRST; i < FIRST + DOCUMENTS; i++)
        buf_must_printf(&lines, "HSET d:%u n %u t %01500u\r\n", i, i, i);
    buf_must_add(&lines, "", 1);
    sim_say(sim, node, 1, lines.data);
    cr_assert(strchr(sim_hear(sim, node, 1, DOCUMENTS), '-') == NULL);
    buf_deinit(&lines);
}

static struct sim *
with_documents(struct sim *sim)
{
    sim_set_setting(sim, SETTING_SEARCH, "yes");
    SAYS_SOON(sim, 0, "FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC t TEXT", OK);
    write_documents(sim, 0);
    SAYS(sim, 0, COUNT, ALL);
    return sim;
}

/* The simulator gives a single node its turns only if it has a log. */
static struct sim *
nodes_with_documents(uint32_t nodes, uint64_t seed)
{
    return with_documents(
        nodes > 1
            ? ring_of(&SLOPPY, nodes, seed)
            : sim_new(&(struct sim_config){
                  .seed = seed, .nodes = 1, .workers = 2, .log = &QUICK}));
}

/* Under this scope, a follower leaves its searches to the primary. */
static struct sim *
at_primaries(struct sim *sim, uint32_t nodes)
{
    if (nodes > 1) sim_set_setting(sim, SETTING_SCOPE, "local");
    (void)sim_run_for(sim, 1000);
    return sim;
}

/* Append a search that matches every document, but reads each many times. */
static void
put_search(struct buf *out, uint32_t words, const char *options)
{
    buf_must_printf(out, "FT.SEARCH i \"");
    for (uint32_t i = 0; i < words; i++)
        buf_must_printf(out, "-*000x%u* ", i);
    buf_must_printf(out, "\" %s\r\n", options);
}

static void
put_slow_search(struct buf *out, const char *options)
{
    put_search(out, SLOW_WORDS, options);
}

static void
say_slow_search(struct sim *sim, uint32_t node, const char *options)
{
    struct buf line = {0};

    put_slow_search(&line, options);
    buf_must_add(&line, "", 1);
    sim_say(sim, node, 0, line.data);
    buf_deinit(&line);
}

static uint32_t
scans_at(struct sim *sim, uint32_t node)
{
    return coord_probe_scans(sim_node(sim, node));
}

static uint32_t
proofs_at(struct sim *sim, uint32_t node)
{
    return coord_probe_proofs(sim_node(sim, node));
}

static void
hold_scan(struct sim *sim, uint32_t node)
{
    for (uint32_t ms = 0; coord_probe_open_scans(sim_node(sim, node)) == 0;
         ms++) {
        cr_assert(ms < 1000, "node %u does not scan", node);
        (void)sim_run_for(sim, 1);
    }
    coord_probe_hold_scans(sim_node(sim, node), true);
}

static void
release_scan(struct sim *sim, uint32_t node)
{
    coord_probe_hold_scans(sim_node(sim, node), false);
    /* The worker notices its new timer in its next turn. */
    (void)sim_call_on(sim, node, 2, "PING");
}

static uint32_t
leader(struct sim *sim, uint32_t nodes)
{
    return nodes > 1 ? primary_of(sim, 0, nodes, "d:100") : 0;
}

static void
count_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)conn;
    *(uint64_t *)context += bytes.size;
}

/* ---- leadership ---- */

/* The requests are in its sockets before the news of its successor. */
CASE(search, a_thawed_primary_does_not_answer_from_old_keys)
{
    static const char *const asked[][2] = {
        {"DBSIZE\r\n", ":201\r\n"},
        {"KEYS d:new\r\n", "*1\r\n$5\r\nd:new\r\n"},
        {"SCAN 0 MATCH d:new COUNT 9999\r\n",
         "*2\r\n$1\r\n0\r\n*1\r\n$5\r\nd:new\r\n"},
        {COUNT "\r\n", "*1\r\n:201\r\n"}};
    struct sim *sim = nodes_with_documents(3, 1);
    uint32_t old = leader(sim, 3), other = (old + 1) % 3;

    for (uint32_t i = 0; i < ARRAY_LEN(asked); i++)
        (void)sim_call_on(sim, old, i + 2, "PING");
    sim_pause(sim, old, sim_now_ms(sim) + 6000);
    for (uint32_t i = 0; i < ARRAY_LEN(asked); i++)
        sim_slow(sim, i % 3, old, 50);
    SAYS(sim, other, "HSET d:new n 1", ":1\r\n");
    cr_assert(sim_is_paused(sim, old));
    for (uint32_t i = 0; i < ARRAY_LEN(asked); i++)
        sim_say(sim, old, i + 2, asked[i][0]);
    for (uint32_t i = 0; i < ARRAY_LEN(asked); i++)
        cr_expect_str_eq(sim_hear(sim, old, i + 2, 1), asked[i][1]);
    sim_free(sim);
}

/* Some sets have only one owner left, which acts for them. */
CASE(search, without_a_quorum_only_the_search_fails)
{
    struct sim *sim = nodes_with_documents(5, 2);
    uint32_t owners[3];

    owners_of(sim, 5, "d:100", owners);
    sim_crash(sim, owners[1], true);
    sim_crash(sim, owners[2], true);
    (void)sim_run_for(sim, 10000);
    SAYS(sim, owners[0], "DBSIZE", ":200\r\n");
    SAYS(sim, owners[0], "KEYS d:100", "*1\r\n$5\r\nd:100\r\n");
    SAYS(sim, owners[0], "SCAN 0 MATCH d:100 COUNT 9999",
         "*2\r\n$1\r\n0\r\n*1\r\n$5\r\nd:100\r\n");
    REFUSES(sim, owners[0], COUNT, "-NOQUORUM");
    sim_free(sim);
}

CASE(search, the_proof_does_not_wait_for_another_data_centre)
{
    static const struct sim_ring two = {.replicas = 3,
                                        .read_quorum = 2,
                                        .write_quorum = 2,
                                        .datacenters = 2,
                                        .wan_delay_ms = 40,
                                        .scope = "local",
                                        .home = "dc1"};
    struct sim *sim = with_documents(ring_of(&two, 6, 3));

    for (uint32_t node = 0; node < 6; node++) {
        int64_t began_ms = sim_now_ms(sim);

        SAYS(sim, node, COUNT, ALL);
        SAYS(sim, node, "DBSIZE", ":200\r\n");
        cr_assert(node % 2 == 1 || sim_now_ms(sim) - began_ms < 40);
    }
    sim_free(sim);
}

/* A node that has committed in two sets before replies to EXEC before it has
 * finished in the set with the smaller share. */
CASE(search, it_sees_a_transaction_that_has_not_finished_everywhere)
{
    struct sim *sim = nodes_with_documents(6, 16);

    for (uint32_t i = FIRST; i < FIRST + 24; i++) {
        char line[128], key[16];
        uint32_t far;

        (void)snprintf(key, sizeof(key), "d:%u", FIRST + i % 8);
        far = primary_of(sim, 0, 6, key);
        if (far == 0) continue;
        sim_slow(sim, 0, far, 40);
        (void)snprintf(line, sizeof(line),
                       "MULTI\r\nINCR a-key-with-a-rather-long-name\r\nHSET %s "
                       "n -%u\r\nEXEC\r\n",
                       key, i);
        sim_say(sim, 0, 0, line);
        cr_assert(strchr(sim_hear(sim, 0, 0, 4), '-') == NULL);
        (void)snprintf(line, sizeof(line),
                       "FT.SEARCH i \"@n:[-%u -%u]\" LIMIT 0 0", i, i);
        SAYS(sim, far, line, "*1\r\n:1\r\n");
        sim_slow(sim, 0, far, 1);
        (void)sim_run_for(sim, 300);
    }
    sim_free(sim);
}

struct handover {
    struct sim *sim;
    uint32_t node;
    bool is_stopped;
};

/* Stop a worker that has adopted a new generation, but not published it. */
static int64_t
stop_in_handover(void *context, uint32_t node, uint32_t worker)
{
    struct handover *handover = context;

    if (handover->is_stopped || worker != 0 ||
        lock_order.sets != SETS_MODE_NONE ||
        coord_probe_surplus_sets(sim_node(handover->sim, node)) == 0)
        return SIM_GO_ON;
    handover->node = node;
    handover->is_stopped = true;
    return SOON_MS;
}

/* Tokens give six nodes many sets, which become one when three nodes leave. */
CASE(search, a_proof_covers_more_sets_than_the_next_generation_has)
{
    static const struct sim_ring tokens = {.replicas = 3,
                                           .read_quorum = 2,
                                           .write_quorum = 2,
                                           .is_strict = true,
                                           .vnodes = SIM_VNODES};
    struct sim *sim = sim_new(&(struct sim_config){
        .seed = 18, .nodes = 6, .workers = 2, .ring = &tokens});
    struct handover handover = {.sim = sim};

    becomes_quiet(sim, 6, UP_MS);
    sim_interleave(with_documents(sim), stop_in_handover, &handover);
    sim_say(sim, 0, 0,
            "KULA.TOPOLOGY APPLY LEAVE node3:6379 node4:6379 node5:6379\r\n");
    for (uint32_t ms = 0; ms < 10000 && !handover.is_stopped; ms++)
        (void)sim_run_for(sim, 1);
    cr_assert(handover.is_stopped);
    sim_say(sim, handover.node, 1, "DBSIZE\r\n");
    sim_say(sim, handover.node, 3, COUNT "\r\n");
    cr_assert_str_eq(sim_hear(sim, handover.node, 1, 1), ":200\r\n");
    cr_assert_str_eq(sim_hear(sim, handover.node, 3, 1), ALL);
    sim_free(sim);
}

/* ---- followers of an undivided ring ---- */

#define ONE_MORE "*1\r\n:201\r\n"

static const struct sim_ring FIVE = {
    .replicas = 5, .read_quorum = 3, .write_quorum = 3};

/* Every node has its rows, and has compared its definitions. */
static struct sim *
at_rest(struct sim *sim)
{
    (void)sim_run_for(with_documents(sim), 2000);
    return sim;
}

/* Return a bit for each node that scans for a search through `node`. */
static uint32_t
scanners(struct sim *sim, uint32_t nodes, uint32_t node)
{
    struct buf line = {0};
    uint32_t seen = 0;

    put_search(&line, SLOW_WORDS / 6, "LIMIT 0 0");
    buf_must_add(&line, "", 1);
    sim_say(sim, node, 0, line.data);
    buf_deinit(&line);
    for (uint32_t ms = 0; ms < 200; ms++) {
        (void)sim_run_for(sim, 1);
        for (uint32_t i = 0; i < nodes; i++) {
            if (sim_is_up(sim, i) && coord_probe_open_scans(sim_node(sim, i)))
                seen |= 1U << i;
        }
    }
    HEARS(sim, node, 1, ALL);
    return seen;
}

static void
earn_lease(struct sim *sim, uint32_t node)
{
    for (uint32_t i = 0; i < 20; i++) {
        SAYS(sim, node, COUNT, ALL);
        (void)sim_run_for(sim, 10);
    }
}

CASE(search, every_node_of_an_undivided_ring_scans_for_its_clients)
{
    const struct sim_ring *rings[] = {&SLOPPY, &STRICT, &FIVE};

    for (uint32_t i = 0; i < ARRAY_LEN(rings); i++) {
        uint32_t nodes = rings[i]->replicas;
        struct sim *sim = at_rest(ring_of(rings[i], nodes, 25));
        uint32_t primary = leader(sim, nodes), node = (primary + 1) % nodes;

        for (uint32_t each = 0; each < nodes; each++)
            cr_assert(eq(u32, scanners(sim, nodes, each), 1U << each));
        sim_crash(sim, (primary + 2) % nodes, false);
        (void)sim_run_for(sim, 5000);
        cr_assert(eq(u32, scanners(sim, nodes, node), 1U << node));
        at_primaries(sim, nodes);
        cr_assert(eq(u32, scanners(sim, nodes, node), 1U << primary));
        sim_free(sim);
    }
}

/* The other follower commits the write. After 50 ms, the primary scans. */
CASE(search, a_follower_that_is_behind_sees_the_last_write)
{
    for (uint32_t i = 0; i < 4; i++) {
        struct sim *sim = at_rest(ring_of(&SLOPPY, 3, 26));
        uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;

        if (i % 2 == 1) earn_lease(sim, node);
        sim_slow(sim, primary, node, i < 2 ? 25 : 150);
        SAYS(sim, primary, "HSET d:new n 1", ":1\r\n");
        SAYS(sim, node, COUNT, ONE_MORE);
        sim_free(sim);
    }
}

CASE(search, a_follower_without_a_proof_leaves_the_scan_to_the_primary)
{
    struct sim *sim = at_rest(ring_of(&STRICT, 3, 27));
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;

    sim_slow(sim, primary, node, 100);
    sim_slow(sim, (primary + 2) % 3, node, 100);
    cr_assert(eq(u32, scanners(sim, 3, node), 1U << primary));
    sim_free(sim);
}

CASE(search, a_follower_does_not_wait_for_one_slow_owner)
{
    struct sim *sim = at_rest(ring_of(&FIVE, 5, 33));
    uint32_t primary = leader(sim, 5), node = (primary + 1) % 5;

    sim_set_setting(sim, SETTING_READ_LEASE_MS, "0");
    for (uint32_t i = 2; i < 5; i++) {
        sim_slow(sim, (primary + i) % 5, node, 100);
        cr_assert(eq(u32, scanners(sim, 5, node), 1U << node));
        sim_slow(sim, (primary + i) % 5, node, 1);
    }
    sim_free(sim);
}

/* A round would need one of the other followers. */
CASE(search, a_follower_with_a_lease_asks_only_the_primary)
{
    static const struct sim_ring leased = {.replicas = 5, .write_quorum = 3};
    struct sim *sim = at_rest(ring_of(&leased, 5, 28));
    uint32_t primary = leader(sim, 5), node = (primary + 1) % 5;
    uint64_t heard = 0;

    earn_lease(sim, node);
    sim_partition(sim, 1U << node, 31 ^ 1U << node ^ 1U << primary);
    sim_send(sim, sim_connect(sim, node, 0, &heard, NULL, count_bytes),
             BYTES_LIT(COUNT "\r\n"));
    (void)sim_run_for(sim, 30);
    cr_assert(eq(u64, heard, strlen(ALL)));
    sim_free(sim);
}

/* The write reaches two of five copies during the scan. If the search showed
 * it, the next one at another node could lack it. */
CASE(search, a_reply_waits_for_the_commit_of_what_the_scan_saw)
{
    for (uint32_t is_follower = 0; is_follower < 2; is_follower++) {
        struct sim *sim = at_rest(ring_of(&FIVE, 5, 29));
        uint32_t primary = leader(sim, 5), node = (primary + is_follower) % 5;
        struct buf line = {0};
        uint64_t heard = 0;

        put_slow_search(&line, "LIMIT 0 0");
        sim_send(sim, sim_connect(sim, node, 0, &heard, NULL, count_bytes),
                 buf_bytes(&line));
        hold_scan(sim, node);
        for (uint32_t i = 2; i < 5; i++)
            sim_cut(sim, primary, (primary + i) % 5, true);
        sim_say(sim, primary, 1, "HSET d:100 n 1\r\n");
        (void)sim_run_for(sim, 20);
        release_scan(sim, node);
        (void)sim_run_for(sim, 150);
        cr_assert(eq(u64, heard, 0));
        sim_heal(sim);
        (void)sim_run_for(sim, 20);
        cr_assert(eq(u64, heard, strlen(ALL)));
        buf_deinit(&line);
        sim_free(sim);
    }
}

/* The follower loses slots, and frees their rows. */
CASE(search, a_follower_gives_up_its_scan_when_the_ring_divides)
{
    struct sim *sim = at_rest(ring_with_spares(7, 3, 30));
    uint32_t node = (leader(sim, 3) + 1) % 3;

    say_slow_search(sim, node, "LIMIT 0 0");
    hold_scan(sim, node);
    for (uint32_t i = 3; i < 7; i++)
        sim_start(sim, i);
    becomes_quiet(sim, 7, QUIET_MS);
    release_scan(sim, node);
    HEARS(sim, node, 1, ALL);
    sim_free(sim);
}

#define REDEFINED "*1\r\n:10\r\n"

static void
redefine(struct sim *sim, uint32_t node)
{
    SAYS(sim, node, "FT.DROPINDEX i", OK);
    SAYS(sim, node, "FT.CREATE i PREFIX 1 d:10 SCHEMA n NUMERIC", OK);
}

CASE(search, a_follower_that_was_cut_off_does_not_use_an_old_definition)
{
    struct sim *sim = at_rest(ring_of(&SLOPPY, 3, 31));
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;
    const char *reply = "-";

    sim_partition(sim, 1U << node, 7 ^ 1U << node);
    (void)sim_run_for(sim, 2000);
    redefine(sim, primary);
    sim_heal(sim);
    for (int64_t end_ms = sim_now_ms(sim) + 10000;
         *reply == '-' && sim_now_ms(sim) < end_ms;)
        reply = sim_call(sim, node, COUNT);
    cr_assert_str_eq(reply, REDEFINED);
    sim_free(sim);
}

/* Its peers stop waiting for it, but it notices no outage. */
CASE(search, a_follower_that_has_stalled_does_not_use_an_old_definition)
{
    struct sim *sim = at_rest(ring_of(&SLOPPY, 3, 34));
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;
    int64_t until_ms = sim_now_ms(sim) + 800;

    sim_pause(sim, node, until_ms);
    (void)sim_run_for(sim, 700);
    redefine(sim, primary);
    cr_assert(sim_now_ms(sim) < until_ms);
    SAYS(sim, node, COUNT, REDEFINED);
    sim_free(sim);
}

/* It has a quorum all the time, and in the second pass a lease. */
CASE(search, a_follower_that_misses_one_peer_does_not_use_an_old_definition)
{
    for (uint32_t has_lease = 0; has_lease < 2; has_lease++) {
        struct sim *sim = at_rest(ring_of(&SLOPPY, 3, 35));
        uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;
        uint32_t other = (primary + 2) % 3;

        sim_partition(sim, 1U << node, 1U << other);
        (void)sim_run_for(sim, 3000);
        if (has_lease) earn_lease(sim, node);
        redefine(sim, other);
        SAYS(sim, node, COUNT, REDEFINED);
        sim_free(sim);
    }
}

/* Only the primary evicts, and the key is its oldest. */
CASE(search, a_document_that_a_follower_returns_is_not_evicted)
{
    struct sim *sim = at_rest(ring_of(&SLOPPY, 3, 32));
    uint32_t node = (leader(sim, 3) + 1) % 3;
    char line[2100];

    sim_set_setting(sim, SETTING_MAXMEMORY, "16mb");
    for (uint32_t i = 0; i < 3; i++)
        store_limit(sim_store(sim, i), 1 << 20, POLICY_ALLKEYS_LRU);
    for (uint32_t i = 0; i < 1500; i++) {
        if (i % 10 == 0)
            SAYS(sim, node, "FT.SEARCH i @n==100 NOCONTENT",
                 "*2\r\n:1\r\n$5\r\nd:100\r\n");
        (void)snprintf(line, sizeof(line), "HSET e:%u t %02000u", i, i);
        SAYS(sim, node, line, ":1\r\n");
    }
    cr_assert_str_neq(sim_call(sim, node, COUNT), ALL);
    sim_free(sim);
}

/* ---- timeouts ---- */

/* A strict ring has no leases. With this timeout, a primary gets 262 ms for a
 * request, which is too short for any node to count as silent. */
static struct sim *
impatient_ring(uint64_t seed)
{
    struct sim *sim = with_documents(ring_of(&STRICT, 3, seed));

    sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "300");
    (void)sim_run_for(sim, 5000);
    return sim;
}

/* The primary's questions reach no other owner for so long. */
static void
delay_proofs(struct sim *sim, uint32_t primary, int64_t ms)
{
    sim_cut(sim, primary, (primary + 1) % 3, true);
    sim_cut(sim, primary, (primary + 2) % 3, true);
    (void)sim_run_for(sim, ms);
    sim_heal(sim);
}

CASE(search, it_is_repeated_if_a_primary_gives_up_before_the_timeout)
{
    struct sim *sim = at_primaries(impatient_ring(19), 3);
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;

    sim_say(sim, node, 0, COUNT "\r\n");
    delay_proofs(sim, primary, 280);
    HEARS(sim, node, 1, ALL);
    sim_free(sim);
}

/* The request reaches the primary 20 ms before its deadline. */
CASE(search, a_request_that_was_held_up_still_waits_for_the_proof)
{
    static const char *const asked[] = {"DBSIZE\r\n", "KEYS d:100\r\n",
                                        "SCAN 0 MATCH d:100 COUNT 9999\r\n"};

    for (uint32_t i = 0; i < ARRAY_LEN(asked); i++) {
        struct sim *sim = impatient_ring(20);
        uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;
        uint64_t heard = 0;

        sim_cut(sim, node, primary, true);
        sim_send(sim, sim_connect(sim, node, 0, &heard, NULL, count_bytes),
                 bytes_str(asked[i]));
        (void)sim_run_for(sim, 240);
        sim_heal(sim);
        for (uint32_t ms = 0; ms < 20 && proofs_at(sim, primary) == 0; ms++)
            (void)sim_run_for(sim, 1);
        cr_assert(proofs_at(sim, primary) == 1, "%s", asked[i]);
        sim_cut(sim, node, primary, true);
        sim_cut(sim, (primary + 2) % 3, primary, true);
        (void)sim_run_for(sim, 80);
        cr_expect(heard == 0, "%s", asked[i]);
        sim_heal(sim);
        (void)sim_run_for(sim, SOON_MS);
        cr_expect(heard > 0, "%s", asked[i]);
        sim_free(sim);
    }
}

/* After a reset, the node soon reaches the primary again. Its second worker
 * takes longer than the timeout to connect. */
CASE(search, it_waits_longer_for_a_primary_after_a_failure)
{
    struct sim *sim =
        at_primaries(with_documents(ring_with_spares(3, 3, 21)), 3);
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;
    int64_t until_ms = sim_now_ms(sim) + 1600;

    sim_reset_between(sim, node, primary);
    (void)sim_run_for(sim, 10);
    sim_say(sim, node, 1, COUNT "\r\n");
    while (sim_now_ms(sim) < until_ms) {
        sim_stall_worker(sim, node, 1, until_ms);
        (void)sim_run_for(sim, 1);
    }
    cr_assert_str_eq(sim_hear(sim, node, 1, 1), ALL);
    sim_free(sim);
}

/* ---- during a pause ---- */

CASE(search, a_search_keeps_its_place_and_outlasts_the_timeout)
{
    for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
        struct sim *sim = at_primaries(nodes_with_documents(nodes, 4), nodes);
        uint32_t primary = leader(sim, nodes), node = (primary + 1) % nodes;
        struct buf lines = {0};

        buf_must_printf(&lines, "DEL d:100\r\n");
        put_slow_search(&lines, "LIMIT 0 0");
        buf_must_printf(&lines, "DEL d:101\r\n" COUNT "\r\n%c", 0);
        sim_say(sim, node, 0, lines.data);
        hold_scan(sim, primary);
        (void)sim_run_for(sim, 40000);
        cr_assert_str_eq(sim_call_on(sim, primary, 2, "EXISTS d:101"),
                         ":1\r\n");
        cr_assert(scans_at(sim, primary) == 1);
        release_scan(sim, primary);
        HEARS(sim, node, 4, ":1\r\n*1\r\n:199\r\n:1\r\n*1\r\n:198\r\n");
        buf_deinit(&lines);
        sim_free(sim);
    }
}

CASE(search, it_starts_again_after_a_failover)
{
    struct sim *sim = at_primaries(nodes_with_documents(3, 5), 3);
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;

    say_slow_search(sim, node, "LIMIT 0 0");
    hold_scan(sim, primary);
    sim_crash(sim, primary, true);
    HEARS(sim, node, 1, ALL);
    sim_free(sim);
}

/* The node frees the slots that it has lost, with their rows. */
CASE(search, it_starts_again_after_slots_have_moved)
{
    struct sim *sim = with_documents(ring_with_spares(7, 3, 6));
    uint32_t primary = leader(sim, 3);

    say_slow_search(sim, primary, "LIMIT 0 0");
    hold_scan(sim, primary);
    for (uint32_t node = 3; node < 7; node++)
        sim_start(sim, node);
    becomes_quiet(sim, 7, QUIET_MS);
    cr_assert(store_count(sim_store(sim, primary), 0) < DOCUMENTS);
    release_scan(sim, primary);
    HEARS(sim, primary, 1, ALL);
    sim_free(sim);
}

CASE(search, it_starts_again_after_a_rule_has_moved_keys)
{
    struct sim *sim = nodes_with_documents(5, 7);
    uint32_t primary = leader(sim, 5), node = (primary + 1) % 5;

    say_slow_search(sim, node, "LIMIT 0 0");
    hold_scan(sim, primary);
    cr_assert_str_eq(sim_call_on(sim, node, 2, "KULA.COLOCATE ADD d:"), OK);
    (void)sim_run_for(sim, 10000);
    release_scan(sim, primary);
    HEARS(sim, node, 1, ALL);
    sim_free(sim);
}

/* Another name keeps the rows. */
CASE(search, it_notices_that_its_index_was_dropped)
{
    for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
        struct sim *sim = at_primaries(nodes_with_documents(nodes, 8), nodes);
        uint32_t primary = leader(sim, nodes), node = (primary + 1) % nodes;

        SAYS(sim, 0, "FT.CREATE j PREFIX 1 d: SCHEMA n NUMERIC t TEXT", OK);
        say_slow_search(sim, node, "LIMIT 0 0");
        hold_scan(sim, primary);
        cr_assert_str_eq(sim_call_on(sim, node, 2, "FT.DROPINDEX i"), OK);
        release_scan(sim, primary);
        HEARS(sim, node, 1, "-i: no such index\r\n");
        sim_free(sim);
    }
}

static void
ignore_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)context;
    (void)conn;
    (void)bytes;
}

/* Together, these searches take far longer than SOON_MS. */
static void
queue_searches(struct sim *sim, uint32_t node, uint32_t primary,
               struct sim_conn **conns, uint32_t count)
{
    struct buf line = {0};

    put_slow_search(&line, "LIMIT 0 0");
    for (uint32_t i = 0; i < count; i++) {
        conns[i] = sim_connect(sim, node, 0, NULL, NULL, ignore_bytes);
        sim_send(sim, conns[i], buf_bytes(&line));
    }
    buf_deinit(&line);
    (void)sim_run_for(sim, SOON_MS);
    cr_assert(scans_at(sim, primary) > count / 2);
}

CASE(search, scans_end_when_their_clients_close)
{
    for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
        struct sim *sim = at_primaries(nodes_with_documents(nodes, 9), nodes);
        uint32_t primary = leader(sim, nodes), node = (primary + 1) % nodes;
        struct sim_conn *conns[40];

        queue_searches(sim, node, primary, conns, ARRAY_LEN(conns));
        for (uint32_t i = 0; i < ARRAY_LEN(conns); i++)
            sim_disconnect(sim, conns[i]);
        (void)sim_run_for(sim, SOON_MS);
        cr_assert(eq(u32, scans_at(sim, primary), 0));
        SAYS(sim, node, COUNT, ALL);
        sim_free(sim);
    }
}

CASE(search, scans_end_when_their_link_closes)
{
    struct sim *sim = at_primaries(nodes_with_documents(3, 10), 3);
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;
    struct sim_conn *conns[40];

    queue_searches(sim, node, primary, conns, ARRAY_LEN(conns));
    sim_crash(sim, node, false);
    (void)sim_run_for(sim, SOON_MS);
    cr_assert(eq(u32, scans_at(sim, primary), 0));
    sim_free(sim);
}

CASE(search, a_quick_search_does_not_wait_for_many_slow_ones)
{
    struct sim *sim = nodes_with_documents(1, 22);
    struct sim_conn *conns[24];

    queue_searches(sim, 0, 0, conns, ARRAY_LEN(conns));
    SAYS(sim, 0, COUNT, ALL);
    cr_assert(eq(u32, scans_at(sim, 0), ARRAY_LEN(conns)));
    sim_free(sim);
}

enum { LARGE = 50, BYTES = 100000 };

/* Write 5 MB of documents whose `n` is 0. */
static void
write_large_documents(struct sim *sim)
{
    struct buf line = {0};

    for (uint32_t i = 0; i < LARGE; i++) {
        line.used = 0;
        buf_must_printf(&line,
                        "*6\r\n$4\r\nHSET\r\n$4\r\nd:%02u\r\n$1\r\nn\r\n"
                        "$1\r\n0\r\n$1\r\nv\r\n$%d\r\n%0*u\r\n%c",
                        i, BYTES, BYTES, i, 0);
        sim_say(sim, 0, 0, line.data);
        HEARS(sim, 0, 1, ":2\r\n");
    }
    buf_deinit(&line);
}

CASE(search, large_results_are_gathered_one_at_a_time)
{
    enum { CLIENTS = 8 };
    struct sim *sim = nodes_with_documents(1, 17);
    uint64_t heard = 0, most = 0, all = (uint64_t)CLIENTS * LARGE * BYTES;

    write_large_documents(sim);
    for (uint32_t i = 0; i < CLIENTS; i++)
        sim_send(sim, sim_connect(sim, 0, 0, &heard, NULL, count_bytes),
                 BYTES_LIT("FT.SEARCH i @n==0 LIMIT 0 100\r\n"));
    for (uint32_t ms = 0; ms < 10000 && heard < all; ms++) {
        (void)sim_run_for(sim, 1);
        most = max_u64(most, coord_probe_scan_bytes(sim_node(sim, 0)));
    }
    cr_assert(ge(u64, heard, all));
    cr_assert(gt(u64, most, all / CLIENTS));
    cr_assert(lt(u64, most, all / 2));
    sim_free(sim);
}

CASE(search, a_large_result_waits_for_the_temporary_budget)
{
    enum { HELD = 63 << 20 };

    for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
        struct sim *sim = nodes_with_documents(nodes, 18);
        uint64_t heard = 0;

        write_large_documents(sim);
        sim_set_setting(sim, SETTING_MAXMEMORY, "48mb");
        coord_probe_reserve(sim_node(sim, 0), HELD);
        sim_send(sim, sim_connect(sim, 0, 0, &heard, NULL, count_bytes),
                 BYTES_LIT("FT.SEARCH i @n==0 LIMIT 0 100\r\n"));
        SAYS(sim, 0, "FT.SEARCH i @n==0 LIMIT 0 100 TIMEOUT 500",
             "-ERR Timeout limit was reached\r\n");
        (void)sim_run_for(sim, 10000); /* longer than quorum-timeout-ms */
        cr_assert(eq(u64, heard, 0));
        coord_probe_reserve(sim_node(sim, 0), -HELD);
        (void)sim_run_for(sim, 1000);
        cr_assert(gt(u64, heard, LARGE * BYTES));
        sim_free(sim);
    }
}

CASE(search, timeout_ends_a_search_that_waits_for_its_primary)
{
    struct sim *sim = at_primaries(nodes_with_documents(3, 11), 3);
    uint32_t primary = leader(sim, 3), node = (primary + 1) % 3;

    say_slow_search(sim, node, "TIMEOUT 300");
    hold_scan(sim, primary);
    HEARS(sim, node, 1, "-ERR Timeout limit was reached\r\n");
    release_scan(sim, primary);
    SAYS(sim, node, COUNT, ALL);
    cr_assert(eq(u32, scans_at(sim, primary), 0));
    sim_free(sim);
}

/* ---- pages and definitions ---- */

/* One primary is held while the others' first documents go. 3 are fewer than
 * the spare candidates, and 60 are more. */
CASE(search, a_page_is_full_although_its_first_candidates_have_gone)
{
    for (uint32_t gone = 3; gone <= 60; gone += 57) {
        struct sim *sim = nodes_with_documents(5, 12);
        uint32_t held = leader(sim, 5), kept = 0;
        char line[32], last[32];

        say_slow_search(sim, 0, "NOCONTENT LIMIT 0 11");
        hold_scan(sim, held);
        (void)sim_run_for(sim, 1000);
        for (uint32_t i = FIRST, deleted = 0; deleted < gone || kept < 11;
             i++) {
            (void)snprintf(line, sizeof(line), "DEL d:%u", i);
            if (deleted < gone &&
                (gone > 3 || primary_of(sim, 0, 5, line + 4) != held)) {
                cr_assert_str_eq(sim_call_on(sim, 0, 2, line), ":1\r\n");
                deleted++;
            } else if (++kept == 11) {
                (void)snprintf(last, sizeof(last), "d:%u\r\n", i);
            }
        }
        release_scan(sim, held);
        const char *reply = sim_hear(sim, 0, 0, 1);

        cr_assert(strncmp(reply, "*12\r\n", 5) == 0, "%s", reply);
        cr_assert_str_eq(reply + strlen(reply) - strlen(last), last);
        sim_free(sim);
    }
}

CASE(search, a_node_asks_its_peers_for_a_name_that_it_has_missed)
{
    struct sim *sim = nodes_with_documents(5, 13);

    for (uint32_t node = 1; node < 5; node++) {
        char line[64];

        sim_partition(sim, 1, 1U << node);
        (void)sim_run_for(sim, 5000);
        (void)snprintf(line, sizeof(line), "FT.CREATE n%u SCHEMA n NUMERIC",
                       node);
        SAYS(sim, 0, line, OK);
        sim_heal(sim);
        (void)snprintf(line, sizeof(line), "FT.SEARCH n%u * LIMIT 0 0", node);
        SAYS(sim, node, line, ALL);
    }
    sim_free(sim);
}

/* Each command is the first that the node serves. */
CASE(search, a_node_that_restarts_empty_learns_the_definitions_first)
{
    static const char *const first[][2] = {
        {"FT._LIST", "*1\r\n$1\r\ni\r\n"},
        {"FT.CREATE i SCHEMA other TAG", "-Index already exists\r\n"},
        {"FLUSHALL", OK}};
    struct sim *sim = nodes_with_documents(3, 23);

    for (uint32_t i = 0; i < ARRAY_LEN(first); i++) {
        const char *reply;

        sim_crash(sim, 0, false);
        sim_wipe(sim, 0);
        sim_start(sim, 0);
        do {
            (void)sim_run_for(sim, 1);
            reply = sim_call(sim, 0, first[i][0]);
        } while (strncmp(reply, "-LOADING", 8) == 0);
        cr_assert_str_eq(reply, first[i][1]);
        becomes_quiet(sim, 3, QUIET_MS);
    }
    SAYS(sim, 1, "FT._LIST", "*0\r\n");
    sim_free(sim);
}

/* One primary is held while the nearest vector, at another, moves far away. */
CASE(search, neighbours_are_listed_again_if_a_vector_has_changed)
{
    struct sim *sim = nodes_with_documents(5, 24);
    uint32_t held = leader(sim, 5), moved = FIRST;
    char line[64], key[16];
    struct buf slow = {0};
    const char *reply;

    SAYS(sim, 0, "FT.DROPINDEX i", OK);
    SAYS(sim, 0,
         "FT.CREATE i SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT16 DIM 1 "
         "DISTANCE_METRIC L2",
         OK);
    for (uint32_t i = FIRST; i < FIRST + DOCUMENTS; i++) {
        (void)snprintf(line, sizeof(line), "HSET d:%u v @@", i);
        SAYS(sim, 0, line, ":1\r\n");
    }
    do
        (void)snprintf(key, sizeof(key), "d:%u", ++moved);
    while (primary_of(sim, 0, 5, key) == held);
    buf_must_printf(&slow, "FT.SEARCH i \"(");
    for (uint32_t i = 0; i < SLOW_WORDS; i++)
        buf_must_printf(&slow, "-*000x%u* ", i);
    buf_must_printf(&slow,
                    ")=>[KNN 20 @v $q]\" NOCONTENT LIMIT 0 20 "
                    "PARAMS 2 q @@\r\n%c",
                    0);
    sim_say(sim, 0, 0, slow.data);
    hold_scan(sim, held);
    (void)sim_run_for(sim, 1000);
    (void)snprintf(line, sizeof(line), "HSET %s v @Z", key);
    cr_assert_str_eq(sim_call_on(sim, 0, 2, line), ":0\r\n");
    release_scan(sim, held);
    reply = sim_hear(sim, 0, 0, 1);
    cr_assert(strstr(reply, key) == NULL && strstr(reply, "d:120") != NULL,
              "%s", reply);
    buf_deinit(&slow);
    sim_free(sim);
}

CASE(search, a_node_that_is_cut_off_does_not_call_a_name_unknown)
{
    struct sim *sim = nodes_with_documents(3, 15);

    sim_partition(sim, 1, 6);
    (void)sim_run_for(sim, 10000);
    SAYS(sim, 1, "FT.CREATE new SCHEMA n NUMERIC", OK);
    REFUSES(sim, 0, "FT.SEARCH new *", "-NOQUORUM");
    SAYS(sim, 1, "FT.SEARCH other *", "-other: no such index\r\n");
    sim_free(sim);
}

CASE(search, dd_deletes_the_documents_and_then_the_index)
{
    for (uint32_t nodes = 1; nodes <= 5; nodes += 4) {
        struct sim *sim = nodes_with_documents(nodes, 14);

        SAYS(sim, 0, "SET d:string v", OK);
        REFUSES(sim, 0, "FT.DROPINDEX i D", "-ERR");
        SAYS(sim, nodes - 1, "FT.DROPINDEX i DD", OK);
        SAYS(sim, 0, "KEYS *", "*1\r\n$8\r\nd:string\r\n");
        SAYS(sim, 0, "FT.INFO i", "-Unknown index name: index not found\r\n");
        sim_free(sim);
    }
}
