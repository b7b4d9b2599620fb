/*
 * Two data centres, 80 ms apart: scopes, the home, failover and lag. The even
 * nodes are in dc1, and the odd ones in dc2.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/sets.h"
#include "node/inside.h"
#include "sim/bounds.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NODES = 6,
    KEYS = 20,
    DC1 = 0x15,
    DC2 = 0x2a,
    WAN_MS = 80, /* a round trip; jitter adds up to half */
    FAILOVER_MS = 5000,
    SLOPPY_MS = BOUND_SLOPPY_MS,
    DETECTED_MS = 8000,
};

#define OK "+OK\r\n"

static const struct sim_ring LOCAL = {.replicas = 3,
                                      .read_quorum = 2,
                                      .write_quorum = 2,
                                      .datacenters = 2,
                                      .wan_delay_ms = WAN_MS / 2,
                                      .scope = "local",
                                      .home = "dc1"};

struct span {
    int64_t least_ms, most_ms;
};

/* Run "<command> key:<i> <rest>" for each key on a lasting connection. Every
 * reply must begin with `expected`. Return how long they took. */
static struct span
on_keys(struct sim *sim, uint32_t node, const char *command, const char *rest,
        const char *expected)
{
    struct span span = {INT64_MAX, 0};
    char line[96];
    uint32_t i;

    for (i = 0; i < KEYS; i++) {
        int64_t from_ms = sim_now_ms(sim), took_ms;
        const char *reply;

        (void)snprintf(line, sizeof(line), "%s key:%u %s", command, i, rest);
        reply = sim_call_on(sim, node, node, line);
        took_ms = sim_now_ms(sim) - from_ms;
        cr_assert(strncmp(reply, expected, strlen(expected)) == 0,
                  "node %u: %s: %s", node, line, reply);
        if (took_ms < span.least_ms) span.least_ms = took_ms;
        if (took_ms > span.most_ms) span.most_ms = took_ms;
    }
    return span;
}

#define IS_LOCAL(span) cr_assert(lt(i64, (span).most_ms, WAN_MS / 2))
#define CROSSES(span) cr_assert(ge(i64, (span).least_ms, WAN_MS))

static void
set_quorum(struct sim *sim, uint32_t node, const char *line)
{
    cr_assert(strcmp(sim_call_on(sim, node, node, line), OK) == 0);
}

static void
configure(struct sim *sim, uint32_t node, const char *line)
{
    SAYS(sim, node, line, OK);
    (void)sim_run_for(sim, 3000);
}

static void
crash_all(struct sim *sim, uint32_t nodes, bool is_silent)
{
    uint32_t i;

    for (i = 0; i < NODES; i++) {
        if (nodes >> i & 1) sim_crash(sim, i, is_silent);
    }
}

/* Return the largest lag of the data centre that one of `nodes` reports. */
static int64_t
lag_ms(struct sim *sim, uint32_t nodes, const char *name)
{
    int64_t most_ms = 0;
    uint32_t i;

    for (i = 0; i < NODES; i++) {
        const char *at;
        int64_t ms;

        if (!(nodes >> i & 1)) continue;
        at = strstr(sim_call(sim, i, "INFO ring"), name);
        cr_assert(at != NULL && (at = strstr(at, "lag_ms=")) != NULL);
        ms = strtoll(at + strlen("lag_ms="), NULL, 10);
        if (ms > most_ms) most_ms = ms;
    }
    return most_ms;
}

FULL_CASE(datacenters, reads_and_writes_at_home_do_not_cross_the_wan)
{
    uint32_t nodes, node;

    /* with eight nodes, some are not owners */
    for (nodes = NODES; nodes <= 8; nodes += 2) {
        struct sim *sim = ring_of(&LOCAL, nodes, 401);

        (void)sim_run_for(sim, 2000);
        for (node = 0; node < nodes; node += 2) {
            struct span remote;

            IS_LOCAL(on_keys(sim, node, "SET", "a", OK));
            IS_LOCAL(on_keys(sim, (node + 2) % nodes, "GET", "", "$1\r\na"));
            IS_LOCAL(on_keys(sim, node, "MSET", "a other a", OK));
            remote = on_keys(sim, node + 1, "SET", "b", OK);
            CROSSES(remote);
            cr_assert(lt(i64, remote.most_ms, 2 * WAN_MS));
            (void)sim_run_for(sim, WAN_MS);
            IS_LOCAL(on_keys(sim, node + 1, "GET", "", "$1\r\nb"));
        }
        sim_free(sim);
    }
}

/* The keys have several primaries. */
CASE(datacenters, transactions_cross_the_wan_no_more_than_other_writes)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 411);
    int64_t from_ms;

    (void)sim_run_for(sim, 2000);
    (void)on_keys(sim, 0, "SET", "a", OK);
    IS_LOCAL(on_keys(sim, 0, "RENAME", "other", OK));
    IS_LOCAL(on_keys(
        sim, 2, "EVAL \"return redis.call('MSET', KEYS[1], 1, KEYS[2], 2)\" 2",
        "other", OK));
    from_ms = sim_now_ms(sim);
    sim_say(sim, 4, 4,
            "MULTI\r\nINCR key:0\r\nINCR key:1\r\nINCR key:2\r\nINCR "
            "key:3\r\nINCR other\r\nEXEC\r\n");
    cr_assert(strstr(sim_hear(sim, 4, 4, 7),
                     "*5\r\n:2\r\n:2\r\n:2\r\n:2\r\n:3\r\n") != NULL);
    cr_assert(lt(i64, sim_now_ms(sim) - from_ms, WAN_MS / 2));
    cr_assert(
        lt(i64, on_keys(sim, 1, "RENAME", "other", OK).most_ms, 2 * WAN_MS));
    SAYS(sim, 0, "DBSIZE", ":1\r\n");
    sim_free(sim);
}

static void
survives_loss(uint32_t lost, bool is_silent)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 402);
    uint32_t first = lost == DC1, node;

    (void)on_keys(sim, 0, "SET", "a", OK);
    (void)sim_run_for(sim, WAN_MS);
    crash_all(sim, lost, is_silent);
    (void)sim_run_for(sim, SLOPPY_MS);
    IS_LOCAL(on_keys(sim, first, "GET", "", "$1\r\na"));
    for (node = first; node < NODES; node += 2)
        IS_LOCAL(on_keys(sim, node, "SET", "b", OK));
    (void)sim_run_for(sim, 30 * 1000);
    IS_LOCAL(on_keys(sim, first, "SET", "c", OK));
    for (node = !first; node < NODES; node += 2)
        sim_start(sim, node);
    is_equal(sim, NODES);
    SAYS(sim, !first, "GET key:0", "$1\r\nc\r\n");
    cr_assert(eq(u32, primary_of(sim, 1, NODES, "key:0") % 2, 0));
    sim_free(sim);
}

FULL_CASE(datacenters, either_serves_soon_after_the_other_is_lost)
{
    survives_loss(DC1, true);
    survives_loss(DC1, false);
    survives_loss(DC2, true);
}

CASE(datacenters, a_lost_home_can_be_removed_by_force)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 413);

    (void)on_keys(sim, 0, "SET", "a", OK);
    (void)sim_run_for(sim, WAN_MS);
    crash_all(sim, DC1, true);
    sim_crash(sim, 5, false);
    sim_start(sim, 5);
    (void)sim_run_for(sim, 40 * 1000);
    (void)on_keys(sim, 5, "GET", "", "$1\r\na");
    REFUSES(sim, 1, "SET lock b NX", "-NOQUORUM");
    cr_assert(strstr(sim_call(sim, 1, "KULA.STATUS"), "To take over") != NULL);
    cr_assert(
        sim_call(
            sim, 1,
            "KULA.TOPOLOGY APPLY FORCE REMOVE node0:6379 node2:6379 node4:6379")
            [0] != '-');
    (void)sim_run_for(sim, 30 * 1000);
    cr_assert(eq(u32, sets_status(sim_sets(sim, 5))->unsettled, 0));
    IS_LOCAL(on_keys(sim, 5, "APPEND", "b", ":2"));
    sim_free(sim);
}

FULL_CASE(datacenters, both_sides_of_a_partition_converge_and_counters_add_up)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 403);
    uint32_t round;

    sim_set_setting(sim, SETTING_CONDITIONAL_WRITES, "available");
    (void)on_keys(sim, 0, "SET", "100", OK);
    SAYS(sim, 0, "SET gone soon", OK);
    (void)sim_run_for(sim, WAN_MS);
    sim_partition(sim, DC1, DC2);
    (void)sim_run_for(sim, 3000);
    for (round = 0; round < 12; round++) {
        IS_LOCAL(
            on_keys(sim, round % NODES, "INCRBY", round % 2 ? "10" : "1", ":"));
        (void)sim_run_for(sim, 5000);
    }
    SAYS(sim, 0, "HSET hash one 1", ":1\r\n");
    SAYS(sim, 1, "HSET hash two 2", ":1\r\n");
    SAYS(sim, 0, "SET last earlier", OK);
    (void)sim_run_for(sim, 600);
    SAYS(sim, 1, "SET last later", OK);
    SAYS(sim, 1, "DEL gone", ":1\r\n");
    cr_assert(gt(i64, lag_ms(sim, DC1, "datacenter_dc2:"), 55 * 1000));
    cr_assert(gt(i64, lag_ms(sim, DC2, "datacenter_dc1:"), 50 * 1000));
    cr_assert(lt(i64, lag_ms(sim, DC1, "datacenter_dc1:"), WAN_MS / 2));
    sim_heal(sim);
    is_equal(sim, NODES);
    for (round = 0; round < 2; round++) {
        (void)on_keys(sim, round, "GET", "", "$3\r\n166");
        SAYS(sim, round, "HLEN hash", ":2\r\n");
        SAYS(sim, round, "GET last", "$5\r\nlater\r\n");
        SAYS(sim, round, "EXISTS gone", ":0\r\n");
    }
    /* An entry that raises the horizon may be on its way. */
    cr_assert(lt(i64, lag_ms(sim, DC1, "datacenter_dc2:"), 4 * WAN_MS));
    sim_free(sim);
}

CASE(datacenters, unset_quorums_and_scope_read_what_the_other_has_written)
{
    const struct sim_ring unset = {
        .replicas = 3, .datacenters = 2, .wan_delay_ms = WAN_MS / 2};
    struct sim *sim = ring_of(&unset, NODES, 31);
    char line[32], value[32];

    for (uint32_t i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SET key %u", 10 + i);
        (void)snprintf(value, sizeof(value), "$2\r\n%u\r\n", 10 + i);
        cr_assert(strcmp(sim_call_on(sim, i % NODES, i % NODES, line), OK) ==
                  0);
        cr_assert(strcmp(sim_call_on(sim, (i + 1) % NODES, (i + 1) % NODES,
                                     "GET key"),
                         value) == 0,
                  "write %u", i);
    }
    sim_free(sim);
}

CASE(datacenters, lag_under_load_is_about_a_round_trip)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 404);
    int64_t until_ms = sim_now_ms(sim) + 2500, ms;

    while (sim_now_ms(sim) < until_ms)
        (void)on_keys(sim, 0, "SET", "a", OK);
    ms = lag_ms(sim, DC1, "datacenter_dc2:");
    cr_assert(ms >= WAN_MS / 2 && ms < 3 * WAN_MS, "%lld", (long long)ms);
    sim_free(sim);
}

CASE(datacenters, each_waits_for_a_quorum_in_both)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 405);

    configure(sim, 0, "KULA.PREFIX SET key: scope each");
    CROSSES(on_keys(sim, 0, "GET", "", "$-1"));
    CROSSES(on_keys(sim, 1, "GET", "", "$-1"));
    CROSSES(on_keys(sim, 2, "SET", "a", OK));
    set_quorum(sim, 4, "KULA.QUORUM SCOPE local"); /* it overrides the prefix */
    IS_LOCAL(on_keys(sim, 4, "SET", "b", OK));
    (void)on_keys(sim, 3, "GET", "", "$1\r\nb"); /* it is never stale */
    set_quorum(sim, 2, "KULA.QUORUM W 1 R 1");
    CROSSES(on_keys(sim, 2, "SET", "c", OK));
    CROSSES(on_keys(sim, 2, "GET", "", "$1\r\nc"));
    SAYS(sim, 0, "SET key:last v", OK);
    sim_partition(sim, DC1, DC2); /* what is in flight is lost */
    crash_all(sim, DC1, true);
    (void)sim_run_for(sim, DETECTED_MS);
    IS_LOCAL(on_keys(sim, 1, "GET", "", "-NOQUORUM"));
    IS_LOCAL(on_keys(sim, 1, "SET", "d", "-NOQUORUM"));
    configure(sim, 1, "KULA.PREFIX DEL key:");
    SAYS(sim, 1, "GET key:last", "$1\r\nv\r\n");
    sim_free(sim);
}

CASE(datacenters, health_checks_follow_scope_each)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 412);
    const struct cmd_shared *shared = &sim_node(sim, 0)->shared;

    configure(sim, 0, "CONFIG SET read-quorum 3");
    cr_assert(strstr(sim_call(sim, 0, "KULA.SAFETOSTOP"), "safe\r\n:1") !=
              NULL);
    configure(sim, 0, "CONFIG SET scope each");
    cr_assert(strstr(sim_call(sim, 0, "KULA.SAFETOSTOP"), "safe\r\n:0") !=
              NULL);
    configure(sim, 0, "CONFIG SET read-quorum 2");
    sim_crash(sim, 1, false);
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(strstr(sim_call(sim, 3, "KULA.SAFETOSTOP"), "safe\r\n:0") !=
              NULL);
    cr_assert(shared->is_unavailable == false);
    sim_crash(sim, 3, false);
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(shared->is_unavailable == true);
    sim_free(sim);
}

/* An acknowledged write has W copies, wherever they have to be. */
CASE(datacenters, remote_owners_replace_missing_local_ones)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 406);

    set_quorum(sim, 0, "KULA.QUORUM W 4");
    CROSSES(on_keys(sim, 0, "SET", "a", OK));
    set_quorum(sim, 0, "KULA.QUORUM DEFAULT");
    crash_all(sim, DC1 & ~1u, true);
    (void)sim_run_for(sim, DETECTED_MS);
    CROSSES(on_keys(sim, 0, "GET", "", "$1\r\na"));
    CROSSES(on_keys(sim, 0, "SET", "b", OK));
    sim_partition(sim, DC1, DC2);
    sim_crash(sim, 0, true);
    (void)sim_run_for(sim, DETECTED_MS);
    (void)on_keys(sim, 1, "GET", "", "$1\r\nb");
    sim_free(sim);
}

CASE(datacenters, a_write_waits_for_slow_local_owners_but_not_for_hung_ones)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 407);
    uint32_t primary = primary_of(sim, 0, NODES, "key"), i;
    int64_t from_ms;

    (void)sim_run_for(sim, 2000);
    for (i = 2; i < NODES; i += 2)
        sim_pause(sim, (primary + i) % NODES, sim_now_ms(sim) + 200);
    from_ms = sim_now_ms(sim);
    SAYS(sim, primary, "INCR key", ":1\r\n");
    cr_assert(ge(i64, sim_now_ms(sim) - from_ms, 200));
    for (i = 2; i < NODES; i += 2)
        sim_pause(sim, (primary + i) % NODES, sim_now_ms(sim) + 5000);
    SAYS(sim, primary, "INCR key", ":2\r\n");
    sim_free(sim);
}

/* Only remote owners have the dead primary's last entry, so one of them leads
 * until the home has caught up. */
CASE(datacenters, the_home_reads_what_a_remote_primary_has_written)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 431);
    uint32_t primary;
    char expected[32];

    (void)sim_run_for(sim, 2000);
    SAYS(sim, 0, "SET count 0", OK);
    primary = primary_of(sim, 0, NODES, "count");
    for (uint32_t node = 0; node < NODES; node += 2) {
        if (node != primary) sim_cut(sim, primary, node, true);
    }
    sim_say(sim, primary, primary, "SET count 0\r\n");
    (void)sim_run_for(sim, WAN_MS);
    sim_crash(sim, primary, false);
    for (uint32_t count = 1; count <= 5; count++) {
        (void)snprintf(expected, sizeof(expected), ":%u\r\n", count);
        SAYS(sim, 1, "INCR count", expected);
        (void)snprintf(expected, sizeof(expected), "$1\r\n%u\r\n", count);
        SAYS(sim, (primary + 2) % NODES, "GET count", expected);
    }
    sim_free(sim);
}

CASE(datacenters, safe_conditional_writes_need_a_majority_of_all_owners)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 408);

    configure(sim, 0, "CONFIG SET conditional-writes safe");
    CROSSES(on_keys(sim, 0, "SET", "a NX", OK));
    (void)on_keys(sim, 1, "SET", "b NX", "$-1");
    sim_partition(sim, DC1, DC2);
    (void)sim_run_for(sim, DETECTED_MS);
    REFUSES(sim, 0, "SET lock a NX", "-NOQUORUM");
    REFUSES(sim, 1, "SET lock b NX", "-NOQUORUM");
    sim_heal(sim);
    SAYS_SOON(sim, 1, "SET lock b NX", OK);
    sim_free(sim);
}

/* With eight nodes, RENAME spans replica sets. */
CASE(datacenters, by_default_only_the_home_takes_conditional_writes)
{
    for (uint32_t nodes = NODES; nodes <= 8; nodes += 2) {
        struct sim *sim = ring_of(&LOCAL, nodes, 418);
        uint32_t all = (1u << nodes) - 1;

        (void)sim_run_for(sim, 2000);
        IS_LOCAL(on_keys(sim, 0, "RPUSH", "old", ":1"));
        (void)sim_run_for(sim, WAN_MS);
        sim_partition(sim, all & 0x55, all & 0xaa);
        IS_LOCAL(on_keys(sim, 2, "RPUSH", "new", ":2"));
        (void)sim_run_for(sim, DETECTED_MS);
        IS_LOCAL(on_keys(sim, 4, "BLPOP", "1", "*2"));
        IS_LOCAL(on_keys(sim, 0, "RENAME", "jobs", OK));
        SAYS(sim, 0, "SET lock a NX", OK);
        REFUSES(sim, 1, "SET lock b NX", "-NOQUORUM");
        REFUSES(sim, 1, "RPUSH jobs lost", "-NOQUORUM");
        SAYS(sim, 1, "SET plain b", OK);
        sim_heal(sim);
        is_equal(sim, nodes);
        SAYS(sim, 1, "LRANGE jobs 0 -1", "*1\r\n$3\r\nnew\r\n");
        SAYS(sim, 1, "DBSIZE", ":3\r\n");
        sim_free(sim);
    }
}

FULL_CASE(datacenters, primaries_follow_the_home)
{
    static const char *const homes[] = {"dc2", "none", "nowhere", "dc1"};
    static const uint32_t expected[] = {2, 3, 3, 1}; /* a bit per data centre */
    enum { SEVERAL_SETS = 8 };
    struct sim_ring ring = LOCAL;
    struct sim *sim;
    uint32_t i, k;

    ring.home = NULL; /* so that each node has a set to lead */
    sim = ring_of(&ring, SEVERAL_SETS, 409);
    for (i = 0; i < ARRAY_LEN(homes); i++) {
        uint32_t used = 0;
        char text[64];

        (void)snprintf(text, sizeof(text), "CONFIG SET home-datacenter %s",
                       homes[i]);
        configure(sim, 0, text);
        for (k = 0; k < KEYS; k++) {
            (void)snprintf(text, sizeof(text), "key:%u", k);
            used |= 1u << primary_of(sim, k % NODES, SEVERAL_SETS, text) % 2;
        }
        cr_assert(eq(u32, used, expected[i]));
        (void)on_keys(sim, i, "INCR", "", ":");
    }
    IS_LOCAL(on_keys(sim, 0, "INCR", "", ":5"));
    sim_free(sim);
}

/* The guide's layout for locks that outlast any one data centre. */
CASE(datacenters, three_keep_safe_conditional_writes_available)
{
    struct sim_ring ring = LOCAL;
    struct sim *sim;

    ring.datacenters = 3;
    ring.replicas = 2;
    ring.write_quorum = 4;
    sim = ring_of(&ring, NODES, 410);
    (void)on_keys(sim, 0, "SET", "a NX", OK);
    crash_all(sim, 0x09, true);
    (void)sim_run_for(sim, FAILOVER_MS);
    (void)on_keys(sim, 1, "SET", "b NX", "$-1");
    SAYS(sim, 2, "SET lock b NX", OK);
    sim_free(sim);
}

static void
replies_with(struct sim *sim, const char *line, const char *part)
{
    const char *reply = sim_call(sim, 0, line);

    cr_assert(strstr(reply, part) != NULL, "%s: %s", line, reply);
}

#define ADD_DC2 "REPLICAS \"dc1:3 dc2:3\""

FULL_CASE(datacenters, adding_one_needs_no_force_and_keeps_locks_exclusive)
{
    struct sim_ring ring = LOCAL;
    struct sim *sim;

    ring.scope = ring.home = NULL;
    sim = ring_of(&ring, NODES, 414);
    replies_with(sim, "KULA.TOPOLOGY APPLY REPLICAS dc1:3", "replicas dc1:3\r");
    becomes_quiet(sim, NODES, QUIET_MS);
    (void)on_keys(sim, 0, "SET", "a NX", OK);
    replies_with(sim, "KULA.TOPOLOGY APPLY " ADD_DC2, "set scope local");
    configure(sim, 0, "CONFIG SET scope local");
    replies_with(sim, "KULA.TOPOLOGY APPLY " ADD_DC2, "and home-datacenter");
    configure(sim, 0, "CONFIG SET home-datacenter dc1");
    replies_with(sim, "KULA.TOPOLOGY PLAN " ADD_DC2, "5 of a key's 6 owners");
    configure(sim, 0, "CONFIG SET conditional-writes available");
    replies_with(sim, "KULA.TOPOLOGY PLAN " ADD_DC2, "warnings\r\n*0\r");
    configure(sim, 0, "CONFIG SET conditional-writes safe");
    replies_with(sim, "KULA.TOPOLOGY PLAN REPLICAS \"dc1:3 dc2:4\"",
                 "no longer overlap");
    replies_with(sim, "KULA.TOPOLOGY APPLY " ADD_DC2, "5 of a key's 6 owners");
    do { /* the locks hold at every step of the change */
        (void)on_keys(sim, 1, "SET", "b NX", "$-1");
    } while (strstr(sim_call(sim, 0, "KULA.TOPOLOGY STATUS"), "busy\r\n:1"));
    is_equal(sim, NODES);
    replies_with(sim, "KULA.TOPOLOGY STATUS", "replicas\r\n:6");
    sim_partition(sim, DC1, DC2);
    (void)sim_run_for(sim, DETECTED_MS);
    REFUSES(sim, 0, "SET lock a NX", "-NOQUORUM");
    REFUSES(sim, 1, "SET lock b NX", "-NOQUORUM");
    SAYS(sim, 1, "SET plain b", OK);
    sim_free(sim);
}

CASE(datacenters, quorums_must_keep_overlapping_in_the_smaller_one_too)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 415);

    replies_with(sim, "KULA.TOPOLOGY APPLY FORCE REPLICAS \"dc1:3 dc2:5\"",
                 "dc2:5");
    becomes_quiet(sim, NODES, QUIET_MS);
    replies_with(sim, "KULA.TOPOLOGY PLAN REPLICAS \"dc1:5 dc2:3\"",
                 "no longer overlap");
    sim_free(sim);
}

static bool
is_on_probation(struct sim *sim, uint32_t node)
{
    const struct ring_view *view = sim_ring_view(sim, node);

    return (ring_view_health(view, view->self) & PEER_PROBATION) != 0;
}

CASE(datacenters, only_the_one_that_flaps_goes_on_probation)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 415);
    uint32_t round, node;

    for (round = 0; round < 3; round++) {
        crash_all(sim, DC1, round == 1);
        (void)sim_run_for(sim, DETECTED_MS);
        for (node = 0; node < NODES; node += 2)
            sim_start(sim, node);
        (void)sim_run_for(sim, DETECTED_MS);
    }
    for (node = 0; node < NODES; node++)
        cr_expect(is_on_probation(sim, node) == (node % 2 == 0), "%u", node);
    cr_expect(eq(u32, primary_of(sim, 1, NODES, "key") % 2, 1));
    sim_free(sim);
}

CASE(datacenters, a_node_that_loses_its_own_too_goes_on_probation)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 416);
    uint32_t round;

    for (round = 0; round < 3; round++) {
        sim_partition(sim, 1, (DC1 | DC2) & ~1u);
        (void)sim_run_for(sim, 2500);
        sim_heal(sim);
        (void)sim_run_for(sim, DETECTED_MS);
    }
    cr_expect(is_on_probation(sim, 0));
    sim_free(sim);
}

CASE(datacenters, lag_ends_as_soon_as_the_home_has_caught_up)
{
    struct sim *sim = ring_of(&LOCAL, NODES, 417);
    int64_t until_ms;
    uint32_t node;

    crash_all(sim, DC1, false);
    (void)sim_run_for(sim, DETECTED_MS);
    (void)on_keys(sim, 1, "SET", "a", OK);
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(gt(i64, lag_ms(sim, DC2, "datacenter_dc1:"), DETECTED_MS / 2));
    for (node = 0; node < NODES; node += 2)
        sim_start(sim, node);
    until_ms = sim_now_ms(sim) + QUIET_MS;
    while (strstr(sim_call(sim, 1, "INFO ring"),
                  "dc1:nodes=3,reachable=3,dirty_slots=0,") == NULL)
        cr_assert(lt(i64, sim_now_ms(sim), until_ms));
    (void)sim_run_for(sim, 200); /* until the lag is sampled again */
    cr_expect(lt(i64, lag_ms(sim, 1u << 1, "datacenter_dc1:"), 3 * WAN_MS));
    sim_free(sim);
}

/* The WAN is quick at first, so the shortest round trips tell the node nothing.
 */
CASE(datacenters, a_loading_node_forwards_within_its_data_centre)
{
    struct sim_ring ring = LOCAL;
    struct sim *sim;

    ring.wan_delay_ms = 0;
    sim = ring_with_logs(&ring, NODES, 1, &QUICK);
    (void)sim_run_for(sim, FAILOVER_MS);
    (void)on_keys(sim, 0, "SET", "v", OK);
    for (uint32_t node = 2; node <= 5; node++) {
        if (node <= 3) {
            sim_exit(sim, node);
        } else {
            sim_crash(sim, node, false);
        }
        sim_start_slowly(sim, node, 20000);
        (void)sim_run_for(sim, FAILOVER_MS);
        for (uint32_t far = 1 - node % 2; far < NODES; far += 2)
            sim_slow(sim, node, far, WAN_MS);
        IS_LOCAL(on_keys(sim, node, "GET", "", "$1\r\nv"));
        cr_assert(ring_view_map(sim_ring_view(sim, node)) == NULL);
        becomes_quiet(sim, NODES, QUIET_MS);
    }
    sim_free(sim);
}

/* Its neighbours ask for another attempt, which does not mean that they load.
 */
CASE(datacenters, a_loading_node_stays_at_home_during_an_election)
{
    struct sim *sim = ring_with_logs(&LOCAL, NODES, 1, &QUICK);
    uint32_t primary;
    int64_t until_ms;

    (void)sim_run_for(sim, FAILOVER_MS);
    (void)on_keys(sim, 0, "SET", "v", OK);
    primary = primary_of(sim, 0, NODES, "key:0");
    sim_crash(sim, primary, true);
    sim_start_slowly(sim, primary, 20000);
    for (until_ms = sim_now_ms(sim) + FAILOVER_MS;
         sim_now_ms(sim) < until_ms;) {
        (void)sim_call(sim, primary, "GET key:0");
        (void)sim_run_for(sim, 1);
    }
    SAYS(sim, primary, "GET key:0", "$1\r\nv\r\n");
    for (uint32_t node = 1; node < NODES; node += 2)
        cr_assert(strstr(sim_call(sim, node, "INFO stats"),
                         "keyspace_hits:0\r") != NULL);
    sim_free(sim);
}
