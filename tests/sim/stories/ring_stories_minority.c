/*
 * Default settings in a long outage: fewer than half of the owners serve
 * nothing, and nothing counts or claims without a quorum.
 */
#include "sim/stories/story.h"

#include "cluster/member/layout.h"

#include <stdio.h>

#define OK "+OK\r\n"

enum { KEYS = 24, GOSSIP_MS = 3000, OUTAGE_MS = 7000 };

#define ZONE 0111U /* a bit for each node of the first of three racks */

/* Only one may exist at a time. */
static struct sim *
ring_in(uint32_t nodes, uint32_t racks, uint32_t datacenters)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = (struct sim_ring){.replicas = 3,
                             .net_delay_ms = 1,
                             .racks = racks,
                             .datacenters = datacenters,
                             .scope = datacenters > 0 ? "local" : NULL};
    sim = ring_of(&ring, nodes, 1);
    set_keys(sim, 0, KEYS, "old");
    return sim;
}

static void
configure(struct sim *sim, uint32_t node, const char *line)
{
    SAYS(sim, node, line, OK);
    (void)sim_run_for(sim, GOSSIP_MS);
}

static void
cut_off(struct sim *sim, uint32_t side, uint32_t nodes, int64_t ms)
{
    uint32_t all = (1U << nodes) - 1;

    sim_partition(sim, side & all, ~side & all);
    (void)sim_run_for(sim, ms);
}

/* Return true if the last reply is no error. Only NOQUORUM may be one. */
static bool
is_served(struct sim *sim, uint32_t node, const char *line, bool in_multi)
{
    const char *reply;

    if (in_multi) {
        (void)sim_call_on(sim, node, 1, "MULTI");
        (void)sim_call_on(sim, node, 1, line);
    }
    reply = sim_call_on(sim, node, 1, in_multi ? "EXEC" : line);
    cr_assert(reply[0] != '-' || strncmp(reply, "-NOQUORUM", 9) == 0, "%s: %s",
              line, reply);
    return reply[0] != '-';
}

/* Return a bit for each key, named `start` and a number, that is served. */
static uint32_t
served_keys(struct sim *sim, uint32_t node, const char *start, const char *rest,
            bool in_multi)
{
    uint32_t keys = 0;

    for (uint32_t i = 0; i < KEYS; i++) {
        char line[128];

        (void)snprintf(line, sizeof(line), "%s%u} %s", start, i, rest);
        keys |= (uint32_t)is_served(sim, node, line, in_multi) << i;
    }
    return keys;
}

#define ALL_KEYS ((1U << KEYS) - 1)

static uint32_t
keys_with_quorum(struct sim *sim, uint32_t node)
{
    return served_keys(sim, node, "SET lock{", "1 NX", false);
}

static bool
says(struct sim *sim, uint32_t node, const char *line, const char *part)
{
    return strstr(sim_call(sim, node, line), part) != NULL;
}

static void
serves_plain_commands(struct sim *sim, uint32_t node)
{
    set_keys(sim, node, KEYS, "new");
    has_keys(sim, node, KEYS, "new");
    cr_assert(says(sim, node, "INFO replication", "role:master"));
    cr_assert(!says(sim, node, "KULA.STATUS", "in-minority"));
}

static void
serves_nothing(struct sim *sim, uint32_t node)
{
    static const char *const keyed[][2] = {
        {"GET {", ""},
        {"SET {", "lost"},
        {"DEL {", ""},
        {"INCR n{", ""},
        {"SET {", "1 NX"},
        {"MGET {0} {", ""},
        {"RENAME {0} {", ""},
        {"EVAL \"return redis.call('get', KEYS[1])\" 1 {", ""}};
    static const char *const whole[] = {"KEYS *", "DBSIZE", "SCAN 0",
                                        "RANDOMKEY", "FLUSHDB"};

    for (size_t i = 0; i < 2 * ARRAY_LEN(keyed); i++)
        cr_assert(served_keys(sim, node, keyed[i / 2][0], keyed[i / 2][1],
                              i % 2) == 0,
                  "%s, case %zu", keyed[i / 2][0], i);
    for (size_t i = 0; i < ARRAY_LEN(whole); i++)
        REFUSES(sim, node, whole[i], "-NOQUORUM");
    SAYS(sim, node, "PING", "+PONG\r\n");
    SAYS(sim, node, "EVAL return(7) 0", ":7\r\n");
    cr_assert(says(sim, node, "INFO replication", "role:unavailable"));
    cr_assert(says(sim, node, "KULA.STATUS", "Reads and writes fail on all"));
    cr_assert(says(sim, node, "KULA.STATUS", "fewer than half of the owners"));
    cr_assert(says(sim, node, "KULA.STATUS", "set sloppy-quorum 1"));
}

CASE(minority, a_cut_off_zone_serves_nothing)
{
    struct sim *sim = ring_in(6, 3, 0);

    cut_off(sim, ZONE, 6, OUTAGE_MS);
    serves_plain_commands(sim, 1);
    serves_nothing(sim, 0);
    sim_heal(sim);
    is_equal(sim, 6);
    has_keys(sim, 0, KEYS, "new");
    sim_free(sim);
}

/* The others take writes of those keys too. */
CASE(minority, two_hosts_serve_only_strict_keys_of_their_quorum)
{
    struct sim *sim = ring_in(5, 0, 0);
    uint32_t strict;

    configure(sim, 0, "KULA.PREFIX SET strict mode strict");
    cut_off(sim, 03, 5, OUTAGE_MS);
    set_keys(sim, 2, KEYS, "new");
    serves_nothing(sim, 0);
    serves_nothing(sim, 1);
    strict = served_keys(sim, 0, "SET strict{", "1", false);
    cr_assert(strict != 0);
    cr_assert(eq(u32, served_keys(sim, 1, "GET strict{", "", false), strict));
    cr_assert(eq(u32, served_keys(sim, 2, "GET strict{", "", false),
                 ALL_KEYS & ~strict));
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "MGET strict{%u} {%u}", i, i);
        REFUSES(sim, 0, line, "-NOQUORUM");
    }
    sim_free(sim);
}

/* The larger side would lack a write of these first seconds. */
CASE(minority, commands_wait_from_the_start_and_outlast_a_short_partition)
{
    struct sim *sim = ring_in(5, 0, 0);
    uint32_t owners[3];
    int64_t healed_ms;

    owners_of(sim, 5, "key:0", owners);
    cut_off(sim, 1U << owners[0] | 1U << owners[1], 5, 1000);
    healed_ms = sim_now_ms(sim) + 1000;
    sim_say(sim, owners[0], 1, "APPEND key:0 !\r\n");
    (void)sim_run(sim, healed_ms);
    cr_assert(!says(sim, owners[0], "KULA.LOCAL key:0", "old0!"));
    sim_heal(sim);
    cr_assert(
        eq(str, (char *)(uintptr_t)sim_hear(sim, owners[0], 1, 1), ":5\r\n"));
    sim_free(sim);
}

CASE(minority, a_sloppy_quorum_lets_the_last_zone_serve)
{
    struct sim *sim = ring_in(6, 3, 0);

    cut_off(sim, ZONE, 6, OUTAGE_MS);
    configure(sim, 0, "CONFIG SET sloppy-quorum 2");
    has_keys(sim, 0, KEYS, "old");
    serves_plain_commands(sim, 3);
    cr_assert(eq(u32, served_keys(sim, 0, "INCR {", "", false), ALL_KEYS));
    sim_free(sim);
}

CASE(minority, a_quorum_of_one_asks_for_an_answer)
{
    struct sim *sim = ring_in(6, 3, 0);

    configure(sim, 0, "KULA.PREFIX SET r r 1");
    configure(sim, 0, "KULA.PREFIX SET w w 1");
    cut_off(sim, ZONE, 6, OUTAGE_MS);
    cr_assert(eq(u32, served_keys(sim, 0, "GET r{", "", false), ALL_KEYS));
    cr_assert(eq(u32, served_keys(sim, 0, "SET r{", "1", false), 0));
    cr_assert(eq(u32, served_keys(sim, 0, "INCR w{", "", false), ALL_KEYS));
    sim_free(sim);
}

/* Rack 0 has nodes 0, 2 and 4, and rack 1 has the other two. */
CASE(minority, the_smaller_of_two_zones_serves_and_is_not_removed)
{
    struct sim *sim = ring_in(5, 2, 0);

    configure(sim, 0, "CONFIG SET replace-after 5");
    cut_off(sim, 012, 5, OUTAGE_MS);
    set_keys(sim, 1, KEYS, "new");
    cr_assert(says(sim, 1, "INFO replication", "role:master"));
    (void)sim_run_for(sim, 100 * 1000);
    cr_assert(eq(u32, members_layout(sim_members(sim, 0))->count, 5));
    sim_heal(sim);
    is_equal(sim, 5);
    has_keys(sim, 0, KEYS, "new");
    sim_free(sim);
}

/* Its two nodes could have the only copies of a write from before. */
CASE(minority, a_cut_off_zone_takes_no_write_and_is_not_removed)
{
    struct sim *sim = ring_in(6, 3, 0);

    configure(sim, 0, "CONFIG SET replace-after 5");
    cut_off(sim, ZONE, 6, 1000);
    cr_assert(eq(u32, served_keys(sim, 0, "SET {", "lost", false), 0));
    (void)sim_run_for(sim, 100 * 1000);
    cr_assert(eq(u32, members_layout(sim_members(sim, 1))->count, 6));
    sim_heal(sim);
    is_equal(sim, 6);
    has_keys(sim, 0, KEYS, "old");
    sim_free(sim);
}

/* The first data centre has the even nodes. */
CASE(minority, half_of_a_data_centre_or_of_the_ring_is_enough)
{
    struct sim *sim = ring_in(6, 0, 2);

    cut_off(sim, 024, 6, OUTAGE_MS);
    serves_plain_commands(sim, 0);
    serves_plain_commands(sim, 2);
    sim_heal(sim);
    is_equal(sim, 6);
    cut_off(sim, 03, 6, OUTAGE_MS);
    serves_nothing(sim, 0);
    sim_free(sim);
}

static const char *const claims[][2] = {
    {"INCR n{", ""},       {"DECR n{", ""},     {"INCRBY n{", "2"},
    {"DECRBY n{", "2"},    {"SADD set{", "a"},  {"SREM set{", "a"},
    {"ZADD zset{", "1 a"}, {"ZREM zset{", "a"}, {"HDEL hash{", "a"}};

static void
takes_claims(struct sim *sim, uint32_t node, uint32_t keys)
{
    for (size_t i = 0; i < 2 * ARRAY_LEN(claims); i++)
        cr_assert(served_keys(sim, node, claims[i / 2][0], claims[i / 2][1],
                              i % 2) == keys,
                  "%s, case %zu", claims[i / 2][0], i);
}

CASE(minority, one_side_of_an_even_split_counts_or_claims)
{
    static const char *const merged[][2] = {
        {"SET {", "1"},         {"MSET {", "1"},     {"HSET hash{", "a 1"},
        {"HMSET hash{", "a 1"}, {"EXPIRE {", "100"}, {"DEL {", ""},
        {"UNLINK {", ""}};
    struct sim *sim = ring_in(4, 2, 0);
    uint32_t first;

    cut_off(sim, 05, 4, OUTAGE_MS);
    first = keys_with_quorum(sim, 0);
    cr_assert(first != 0 && first != ALL_KEYS);
    takes_claims(sim, 0, first);
    takes_claims(sim, 1, ALL_KEYS & ~first);
    for (size_t i = 0; i < 2 * ARRAY_LEN(merged); i++)
        cr_assert(served_keys(sim, 0, merged[i / 2][0], merged[i / 2][1],
                              i % 2) == ALL_KEYS,
                  "%s, case %zu", merged[i / 2][0], i);
    cr_assert(says(sim, 0, "KULA.STATUS", "(SET NX, INCR, SADD,"));
    sim_free(sim);
}

CASE(minority, a_transaction_across_sets_with_a_claim_is_refused_whole)
{
    struct sim *sim = ring_in(4, 2, 0);
    uint32_t quorum, with, without;
    char line[64];

    cut_off(sim, 05, 4, OUTAGE_MS);
    quorum = keys_with_quorum(sim, 0);
    with = (uint32_t)__builtin_ctz(quorum);
    without = (uint32_t)__builtin_ctz(~quorum);
    (void)sim_call_on(sim, 0, 1, "MULTI");
    (void)snprintf(line, sizeof(line), "SET {%u} 1", with);
    (void)sim_call_on(sim, 0, 1, line);
    (void)snprintf(line, sizeof(line), "INCR {%u}", without);
    (void)sim_call_on(sim, 0, 1, line);
    cr_assert(!is_served(sim, 0, "EXEC", false));
    (void)snprintf(line, sizeof(line), "EXISTS {%u} {%u}", with, without);
    SAYS(sim, 0, line, ":0\r\n");
    sim_free(sim);
}

CASE(minority, three_settings_merge_counts_and_claims)
{
    static const char *const settings[] = {
        "CONFIG SET conditional-writes available", "CONFIG SET sloppy-quorum 2",
        "CONFIG SET write-quorum 1"};

    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        struct sim *sim = ring_in(4, 2, 0);

        configure(sim, 0, settings[i]);
        cut_off(sim, 05, 4, OUTAGE_MS);
        takes_claims(sim, 0, ALL_KEYS);
        takes_claims(sim, 1, ALL_KEYS);
        sim_free(sim);
    }
}

CASE(minority, a_standin_does_not_restart_a_counter)
{
    struct sim *sim = ring_in(6, 0, 0);
    uint32_t owners[3], others = 077, node;

    SAYS(sim, 0, "INCRBY order-id 1000", ":1000\r\n");
    owners_of(sim, 6, "order-id", owners);
    for (uint32_t i = 0; i < 3; i++)
        others &= ~(1U << owners[i]);
    node = (uint32_t)__builtin_ctz(others);
    cut_off(sim, others, 6, OUTAGE_MS);
    set_keys(sim, node, KEYS, "new");
    REFUSES(sim, node, "INCR order-id", "-NOQUORUM");
    sim_heal(sim);
    SAYS_SOON(sim, node, "INCR order-id", ":1001\r\n");
    sim_free(sim);
}

/* Without its largest rack, this ring has all quorums, but not half. */
CASE(minority, a_rack_with_most_owners_is_reported_and_keeps_its_last_node)
{
    struct sim *sim = ring_in(7, 3, 0);

    cr_assert(!says(sim, 0, "KULA.STATUS", "rack-vital"));
    cr_assert(says(sim, 0, "KULA.TOPOLOGY APPLY RETIRE node4:6379 node5:6379",
                   "slots_after"));
    (void)sim_run_for(sim, GOSSIP_MS);
    is_equal(sim, 7);
    cr_assert(says(sim, 0, "KULA.STATUS", "more than half of the owners"));
    sim_crash(sim, 3, true);
    sim_crash(sim, 6, true);
    (void)sim_run_for(sim, OUTAGE_MS);
    cr_assert(says(sim, 0, "KULA.SAFETOSTOP", "fewer than half"));
    configure(sim, 0, "CONFIG SET sloppy-quorum 2");
    cr_assert(says(sim, 0, "KULA.SAFETOSTOP", "safe\r\n:1"));
    sim_free(sim);
}
