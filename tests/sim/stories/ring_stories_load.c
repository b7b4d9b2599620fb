/*
 * Stories of nodes that read their log back: others run what its clients want.
 */
#include "sim/stories/story.h"

#include "cluster/member/member.h"
#include "node/readiness.h"

#include <stdio.h>

static const struct sim_log slow_log = {.policy = LOG_SYNC_ALWAYS,
                                        .segment_bytes = 128 * 1024,
                                        .task_most_ms = 3,
                                        .load_most_ms = 20 * 1000};

enum { LINKED_MS = 500 }; /* until it has called the others */

/* Node 2 has ended, 40 keys were written since, and it has begun again. */
static struct sim *
loading(const struct sim_ring *ring, uint32_t nodes, uint64_t seed)
{
    struct sim *sim = ring_with_logs(ring, nodes, seed, &slow_log);

    set_keys(sim, 0, 40, "old");
    sim_crash(sim, 2, false);
    call_until(sim, 0, "SET key:0 new0", "+OK\r\n", 10000);
    set_keys(sim, 0, 40, "new");
    sim_start(sim, 2);
    (void)sim_run_for(sim, LINKED_MS);
    cr_assert(node_shared(sim_node(sim, 2))->loading.is_on == true);
    return sim;
}

static void
has_loaded(struct sim *sim)
{
    (void)sim_run_for(sim, slow_log.load_most_ms);
    cr_assert(node_shared(sim_node(sim, 2))->is_loading == false);
}

CASE(ring_load, who_loads_has_others_run_commands)
{
    struct sim *sim = loading(&STRICT, 3, 401);

    has_keys(sim, 2, 40, "new");
    SAYS(sim, 2, "PING", "+PONG\r\n");
    SAYS(sim, 2, "SET key:0 newer0", "+OK\r\n");
    SAYS(sim, 0, "GET key:0", "$6\r\nnewer0\r\n");
    SAYS(sim, 2, "INCR n", ":1\r\n");
    SAYS(sim, 1, "INCR n", ":2\r\n");
    SAYS(sim, 2, "MSET a 1 b 2 c 3 d 4", "+OK\r\n");
    SAYS(sim, 2, "MGET a b c d",
         "*4\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n"
         "$1\r\n4\r\n");
    SAYS(sim, 2, "RENAME a z", "+OK\r\n");
    SAYS(sim, 2, "DEL b c nothing", ":2\r\n");
    SAYS(sim, 2, "MULTI", "+OK\r\n");
    SAYS(sim, 2, "INCR n", "+QUEUED\r\n");
    SAYS(sim, 2, "INCR m", "+QUEUED\r\n");
    SAYS(sim, 2, "EXEC", "*2\r\n:3\r\n:1\r\n");
    SAYS(sim, 2, "GET", "-ERR wrong number of arguments for 'get' command\r\n");
    cr_expect(node_shared(sim_node(sim, 2))->loading.is_on == true, "still");
    has_loaded(sim);
    is_equal(sim, 3);
    SAYS(sim, 2, "MGET key:0 key:39 n a z b d",
         "*7\r\n$6\r\nnewer0\r\n$5\r\nnew39\r\n$1\r\n3\r\n$-1\r\n$1\r\n1\r\n"
         "$-1\r\n$1\r\n4\r\n");
    sim_free(sim);
}

CASE(ring_load, a_load_can_last_for_minutes)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 407, &slow_log);

    set_keys(sim, 0, 40, "old");
    sim_exit(sim, 2);
    sim_start_slowly(sim, 2, 120 * 1000);
    (void)sim_run_for(sim, 60 * 1000 + 500);
    cr_assert(strstr(sim_call(sim, 2, "INFO persistence"),
                     "\nloading_loaded_perc:50.00"));
    set_keys(sim, 0, 40, "new");
    (void)sim_run_for(sim, 60 * 1000);
    is_equal(sim, 3);
    has_keys(sim, 2, 40, "new");
    sim_free(sim);
}

enum { REPLACE_MS = 10 * 1000, REMOVAL_MS = 5 * 1000 };

static struct sim *
healing_ring(uint32_t nodes, uint64_t seed)
{
    struct sim *sim = ring_with_logs(&STRICT, nodes, seed, &QUICK);

    set_keys(sim, 0, 40, "v");
    sim_set_setting(sim, SETTING_REPLACE_AFTER, "10");
    return sim;
}

static struct member_view
seen_by(struct sim *sim, uint32_t observer, uint32_t number)
{
    struct member_view view;

    cr_assert(members_by_number(sim_members(sim, observer), number, &view));
    return view;
}

static uint32_t
number_of(struct sim *sim, uint32_t node)
{
    return members_self_number(sim_members(sim, node));
}

static uint64_t
suspicions_of(struct sim *sim, uint32_t node)
{
    struct member_stats stats;

    members_stats(sim_members(sim, node), &stats);
    return stats.suspicions;
}

CASE(ring_load, a_node_may_load_for_longer_than_replace_after)
{
    struct sim *sim = healing_ring(4, 408);
    uint32_t number = number_of(sim, 3);
    struct member_view view;
    uint64_t suspicions;

    sim_crash(sim, 3, true);
    (void)sim_run_for(sim, REPLACE_MS - 2000);
    sim_start_slowly(sim, 3, 50 * 1000);
    (void)sim_run_for(sim, 25 * 1000 + 900);
    view = seen_by(sim, 0, number);
    cr_assert(view.health == MEMBER_DOWN && view.is_loading);
    cr_assert(eq(u32, view.loaded_percent, 50));
    cr_assert(strstr(sim_call(sim, 1, "INFO ring"), "ring_nodes_loading:1"));
    cr_assert(strstr(sim_call(sim, 1, "KULA.STATUS"), "to finish loading."));
    suspicions = suspicions_of(sim, 0);
    (void)sim_run_for(sim, 35 * 1000);
    is_equal(sim, 4);
    view = seen_by(sim, 0, number);
    cr_assert(view.health == MEMBER_UP && !view.is_loading);
    cr_assert(eq(u64, suspicions_of(sim, 0), suspicions));
    cr_assert(eq(u64, suspicions_of(sim, 3), 0));
    sim_free(sim);
}

CASE(ring_load, a_node_that_crashes_in_every_load_is_removed)
{
    struct sim *sim = healing_ring(4, 409);
    uint32_t number = number_of(sim, 3);

    for (int64_t ms = 0; ms < 4500 + REPLACE_MS + REMOVAL_MS; ms += 4500) {
        sim_crash(sim, 3, false);
        (void)sim_run_for(sim, 100);
        cr_assert(not(seen_by(sim, 0, number).is_loading));
        sim_start_slowly(sim, 3, 20 * 1000);
        (void)sim_run_for(sim, 4400);
    }
    cr_assert(seen_by(sim, 0, number).health == MEMBER_REMOVED);
    sim_free(sim);
}

CASE(ring_load, a_node_whose_load_hangs_is_removed)
{
    struct sim *sim = healing_ring(4, 410);
    uint32_t number = number_of(sim, 3);

    sim_exit(sim, 3);
    sim_start_slowly(sim, 3, INT64_C(1000) * 3600 * 1000);
    (void)sim_run_for(sim, REPLACE_MS - 1000);
    cr_assert(seen_by(sim, 0, number).is_loading);
    (void)sim_run_for(sim, REMOVAL_MS);
    cr_assert(seen_by(sim, 0, number).health == MEMBER_REMOVED);
    sim_free(sim);
}

/* Node number 1 proposes the removals. */
CASE(ring_load, a_load_does_not_count_towards_the_absence_of_others)
{
    struct sim *sim = healing_ring(5, 411);
    uint32_t first = 0, victim, number;

    while (number_of(sim, first) != 1)
        first++;
    victim = (first + 1) % 5;
    number = number_of(sim, victim);
    sim_set_setting(sim, SETTING_REPLACE_AFTER, "30");
    sim_exit(sim, first);
    sim_start_slowly(sim, first, 40 * 1000);
    (void)sim_run_for(sim, 34 * 1000);
    sim_crash(sim, victim, false);
    (void)sim_run_for(sim, 25 * 1000);
    cr_assert(seen_by(sim, first, number).health == MEMBER_DOWN);
    (void)sim_run_for(sim, 15 * 1000);
    cr_assert(seen_by(sim, first, number).health == MEMBER_REMOVED);
    sim_free(sim);
}

/* Without request numbers, only one write to a key may be under way. */
CASE(ring_load, a_departed_clients_writes_are_forwarded_one_by_one)
{
    static const char lines[] = "APPEND k 0\r\nAPPEND k 1\r\nAPPEND k 2\r\n";
    struct sim *sim = loading(&STRICT, 3, 3431);
    struct sim_conn *conn = sim_connect(sim, 2, 0, NULL, NULL, NULL);

    sim_slow(sim, 0, 2, 100);
    sim_slow(sim, 1, 2, 100);
    sim_send(sim, conn, bytes_str(lines));
    (void)sim_run_for(sim, 10);
    sim_disconnect(sim, conn);
    (void)sim_run_for(sim, 50);
    SAYS(sim, 0, "GET k", "$1\r\n0\r\n");
    SAYS_SOON(sim, 0, "GET k", "$3\r\n012\r\n");
    sim_free(sim);
}

/* What speaks of all data, or of what this node has of it. */
CASE(ring_load, some_commands_wait_for_the_end_of_it)
{
    struct sim *sim = loading(&STRICT, 3, 402);

    REFUSES(sim, 2, "DBSIZE", "-LOADING ");
    REFUSES(sim, 2, "SCAN 0", "-LOADING ");
    REFUSES(sim, 2, "FLUSHALL", "-LOADING ");
    REFUSES(sim, 2, "WATCH a", "-LOADING ");
    SAYS(sim, 2, "MULTI", "+OK\r\n");
    SAYS(sim, 2, "SET a 1", "+QUEUED\r\n");
    REFUSES(sim, 2, "DBSIZE", "-LOADING ");
    REFUSES(sim, 2, "EXEC", "-EXECABORT ");
    has_loaded(sim);
    SAYS_SOON(sim, 2, "DBSIZE", ":40\r\n");
    sim_free(sim);
}

/* While it loads, at its end and behind it: one after another. */
CASE(ring_load, a_clients_commands_keep_their_order)
{
    struct sim *sim = loading(&STRICT, 3, 403);
    uint32_t i;

    for (i = 0; node_shared(sim_node(sim, 2))->is_loading || i % 100 != 0;
         i++) {
        cr_assert(i < 1000 * 1000);
        sim_say(
            sim, 2, 1,
            "SET o 1\r\nGET o\r\nAPPEND o 2\r\nGET o\r\nDEL o\r\nGET o\r\n");
        cr_assert(eq(str, (char *)(uintptr_t)sim_hear(sim, 2, 1, 6),
                     "+OK\r\n$1\r\n1\r\n:2\r\n$2\r\n12\r\n:1\r\n$-1\r\n"),
                  "%u", i);
    }
    cr_expect(i > 100);
    is_equal(sim, 3);
    sim_free(sim);
}

static bool
has_owner(struct sim *sim, uint32_t nodes, const char *key, uint32_t node)
{
    uint32_t owners[3];

    owners_of(sim, nodes, key, owners);
    return owners[0] == node || owners[1] == node || owners[2] == node;
}

CASE(ring_load, whoever_it_asks_may_go)
{
    struct sim *sim = loading(&SLOPPY, 5, 404);
    uint32_t lost = 0, i;

    /* one that does not own it together with node 2 */
    while (lost == 2 || has_owner(sim, 5, "key:0", lost))
        lost++;
    sim_crash(sim, lost, true);
    for (i = 0; i < 20; i++) {
        SAYS_SOON(sim, 2, "SET key:0 w", "+OK\r\n");
        SAYS_SOON(sim, 2, "GET key:0", "$1\r\nw\r\n");
    }
    cr_expect(node_shared(sim_node(sim, 2))->loading.is_on == true, "still");
    has_loaded(sim);
    SAYS_SOON(sim, 2, "GET key:0", "$1\r\nw\r\n");
    sim_free(sim);
}

static void
restart_behind_slow_links(struct sim *sim, int64_t delay_ms)
{
    is_equal(sim, 3);
    sim_exit(sim, 2);
    sim_slow(sim, 0, 2, delay_ms);
    sim_slow(sim, 1, 2, delay_ms);
    sim_start(sim, 2);
}

CASE(ring_load, commands_wait_until_a_restarted_node_has_reconnected)
{
    for (uint32_t has_log = 0; has_log < 2; has_log++) {
        struct sim *sim =
            ring_with_logs(&STRICT, 3, 401, has_log ? &slow_log : NULL);

        SAYS(sim, 0, "INCR n", ":1\r\n");
        restart_behind_slow_links(sim, 50);
        SAYS(sim, 2, "INCR n", ":2\r\n");
        SAYS(sim, 0, "GET n", "$1\r\n2\r\n");
        sim_free(sim);
    }
}

CASE(ring_load, a_message_waits_until_a_restarted_node_has_reconnected)
{
    struct sim_log short_log = slow_log;
    struct sim *sim;

    short_log.load_most_ms = 5;
    sim = ring_with_logs(&STRICT, 3, 401, &short_log);
    restart_behind_slow_links(sim, 50);
    SAYS(sim, 2, "PUBLISH news hello", ":0\r\n");
    sim_free(sim);
}

CASE(ring_load, commands_that_cannot_be_forwarded_wait_after_a_crash)
{
    static const char *const exchanges[][2] = {
        {"PUBLISH news hello", ":0\r\n"},
        {"WATCH n", "+OK\r\n"},
        {"DBSIZE", ":1\r\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(exchanges); i++) {
        struct sim *sim = ring_with_logs(&STRICT, 3, 401, NULL);

        SAYS(sim, 0, "INCR n", ":1\r\n");
        is_equal(sim, 3);
        sim_crash(sim, 2, false);
        sim_start(sim, 2);
        SAYS(sim, 2, "PING", "+PONG\r\n");
        cr_assert(node_shared(sim_node(sim, 2))->is_loading == true);
        SAYS(sim, 2, exchanges[i][0], exchanges[i][1]);
        sim_free(sim);
    }
}

CASE(ring_load, a_restarted_node_that_reaches_nobody_stops_waiting)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 401, &slow_log);
    int64_t began_ms;

    restart_behind_slow_links(sim, 60000);
    began_ms = sim_now_ms(sim);
    cr_assert(strstr(sim_call(sim, 2, "INFO persistence"), "\nloading:1"));
    cr_assert(sim_now_ms(sim) - began_ms < 100);
    REFUSES(sim, 2, "GET n", "-LOADING ");
    cr_assert(sim_now_ms(sim) - began_ms < READINESS_RECONNECT_MS + 100);
    sim_free(sim);
}

CASE(ring_load, a_ring_that_is_still_loading_says_so_at_once)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 405, &slow_log);
    int64_t began_ms;
    uint32_t i;

    set_keys(sim, 0, 40, "v");
    for (i = 0; i < 3; i++)
        sim_crash(sim, i, false);
    for (i = 0; i < 3; i++)
        sim_start(sim, i);
    (void)sim_run_for(sim, READINESS_RECONNECT_MS);
    began_ms = sim_now_ms(sim);
    REFUSES(sim, 1, "GET key:0", "-LOADING ");
    cr_expect(sim_now_ms(sim) - began_ms < 100);
    /* one has loaded before the others, and can't serve alone either */
    while (node_shared(sim_node(sim, 1))->is_loading) {
        const char *reply = sim_call(sim, 1, "GET key:0");

        cr_assert(strncmp(reply, "-LOADING ", 9) == 0 ||
                      strncmp(reply, "-NOQUORUM ", 10) == 0 ||
                      strcmp(reply, "$2\r\nv0\r\n") == 0,
                  "%s", reply);
    }
    has_loaded(sim);
    has_keys(sim, 1, 40, "v");
    sim_free(sim);
}

/* Whatever the quorums are: both are asked of the same node. Where R + W is not
 * above N, that ends with the load. */
CASE(ring_load, a_client_sees_its_own_writes)
{
    static const struct sim_ring one = {
        .replicas = 3, .read_quorum = 1, .write_quorum = 1, .net_delay_ms = 30};
    struct sim *sim = loading(&one, 3, 406);
    char line[32], reply[32];
    uint32_t i;

    for (i = 100; node_shared(sim_node(sim, 2))->loading.is_on; i++) {
        (void)snprintf(line, sizeof(line), "SET key:%u %u", i % 7, i);
        (void)snprintf(reply, sizeof(reply), "$3\r\n%u\r\n", i);
        SAYS(sim, 2, line, "+OK\r\n");
        line[0] = 'G';
        line[strcspn(line, ":") + 2] = '\0';
        if (node_shared(sim_node(sim, 2))->loading.is_on)
            SAYS(sim, 2, line, reply);
    }
    cr_expect(i > 120);
    sim_free(sim);
}
