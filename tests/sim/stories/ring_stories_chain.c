/*
 * What the full order of a pipeline costs, and what its early reads count.
 * chain_swarm checks the order itself.
 */
#include "sim/stories/story.h"

#include <stdlib.h>

enum { NODES = 3, GROUPS = 8, DELAY_MS = 20, ROUND_TRIP_MS = 3 * DELAY_MS };

static struct sim *sim;
static uint32_t primary, follower;

static void
begin(const struct sim_ring *ring, uint64_t seed)
{
    sim = ring_of(ring, NODES, seed);
    primary = primary_of(sim, 0, NODES, "k");
    follower = (primary + 1) % NODES;
    sim_send_together(sim, true);
    sim_unthrottle(sim);
    for (uint32_t i = 0; i < NODES * NODES; i++) {
        if (i / NODES != i % NODES)
            sim_slow(sim, i / NODES, i % NODES, DELAY_MS);
    }
}

static void
repeat(struct buf *out, const char *group)
{
    for (uint32_t i = 0; i < GROUPS; i++) {
        for (const char *at = group; *at != '\0'; at++)
            buf_must_add(out, *at == '#' ? &"01234567"[i] : at, 1);
    }
    buf_must_add(out, "", 1);
}

/* Send copies of a group, whose '#' is their number. Return the round trips. */
static int64_t
trips(const char *group, const char *replies)
{
    struct buf lines = {0}, expected = {0};
    int64_t from_ms = sim_now_ms(sim);
    uint32_t count = 0;
    const char *heard;

    repeat(&lines, group);
    for (size_t i = 0; i < lines.used; i++)
        count += lines.data[i] == '\n';
    sim_say(sim, follower, 1, lines.data);
    heard = sim_hear(sim, follower, 1, count);
    cr_expect(*heard != '\0' && strchr(heard, '-') == NULL, "%s", group);
    if (replies != NULL) {
        repeat(&expected, replies);
        cr_expect_str_eq(heard, expected.data);
    }
    buf_deinit(&lines);
    buf_deinit(&expected);
    return (sim_now_ms(sim) - from_ms + ROUND_TRIP_MS / 2) / ROUND_TRIP_MS;
}

static long
stat_of(uint32_t node, const char *field)
{
    return strtol(strstr(sim_call(sim, node, "INFO stats"), field) +
                      strlen(field),
                  NULL, 10);
}

CASE(chain, a_pipeline_in_full_order_takes_one_round_trip)
{
    begin(&STRICT, 9601); /* which has no leases */
    cr_expect(eq(
        i64, trips("SET a# #\nSADD s# m\nSETRANGE big# 99999 x\n", NULL), 1));
    cr_expect(
        eq(i64,
           trips("GET a#\nSET b# 1\nGET b#\n", "$1\r\n#\r\n+OK\r\n$1\r\n1\r\n"),
           1));
    cr_expect(
        eq(i64,
           trips("INCR b#\nEVAL \"return redis.call('incr', KEYS[1])\" 1 b#\n",
                 ":2\r\n:3\r\n"),
           1));
    cr_expect(eq(
        i64, trips("INCR b#\nSUNION s# none\n", ":4\r\n*1\r\n$1\r\nm\r\n"), 1));
    cr_expect(eq(i64, trips("PFADD p# a b\nPFCOUNT p#\n", ":1\r\n:2\r\n"), 1));
    cr_expect(eq(i64, trips("PFCOUNT p#\n", ":2\r\n"), 1));
    /* The second time, the connection is known for its large replies. */
    cr_expect(eq(i64, trips("INCR b#\nGET big#\n", NULL), 1));
    cr_expect(eq(i64, trips("GET big#\nEXISTS a#\nINCR b#\n", NULL), 1));
    cr_expect(eq(i64, trips("GET big#\n", NULL), 1));
    cr_expect(eq(i64, trips("INCR b#\nGET b#\n", NULL), 1));
    sim_free(sim);
}

CASE(chain, an_early_read_counts_once_and_where_it_took_effect)
{
    begin(&STRICT, 9602);
    (void)trips("SET a# #\n", "+OK\r\n");
    (void)trips("SET b# 1\nGET a#\nHLEN none\n", "+OK\r\n$1\r\n#\r\n:0\r\n");
    cr_expect(eq(long, stat_of(primary, "keyspace_hits:"), 0));
    /* The follower finds no such key, and cannot tell that the script makes it.
     */
    (void)trips(
        "EVAL \"return redis.call('set', '{#}c', 1)\" 1 {#}\nGET {#}c\n",
        "+OK\r\n$1\r\n1\r\n");
    cr_expect(eq(long, stat_of(follower, "keyspace_hits:"), GROUPS));
    cr_expect(eq(long, stat_of(follower, "keyspace_misses:"), GROUPS));
    cr_expect(eq(long, stat_of(primary, "keyspace_hits:"), GROUPS));
    cr_expect(eq(long, stat_of(primary, "keyspace_misses:"), 0));
    (void)trips("EVAL \"return redis.call('sadd', '{#}s', 1)\" 1 {#}\nSUNION "
                "{#}s\nDEL {#}s\n",
                ":1\r\n*1\r\n$1\r\n1\r\n:1\r\n");
    sim_free(sim);
}

CASE(chain, an_early_read_shows_nothing_that_expired_before_its_turn)
{
    begin(&STRICT, 9605);
    sim_say(
        sim, follower, 1,
        "HSET h kept 1\nSET k 1 PX 200\nHSETEX h PX 200 FIELDS 1 f 1\nGET k\n");
    cr_expect_str_eq(sim_hear(sim, follower, 1, 4),
                     ":1\r\n+OK\r\n:1\r\n$1\r\n1\r\n");
    sim_pause(sim, primary, sim_now_ms(sim) + 220);
    sim_say(sim, follower, 1, "INCR n\nGET k\nHGET h f\n");
    cr_expect_str_eq(sim_hear(sim, follower, 1, 3), ":1\r\n$-1\r\n$-1\r\n");
    sim_free(sim);
}

CASE(chain, reads_between_refused_writes_succeed)
{
    const char *heard;

    begin(&STRICT, 9604);
    SAYS(sim, follower, "SET a value", "+OK\r\n");
    SAYS(sim, follower, "SETRANGE big 2000000 x", ":2000001\r\n");
    /* The writes pass this node's own check, and the primary refuses them. */
    store_limit(sim_store(sim, primary), 1, POLICY_NOEVICTION);
    sim_say(sim, follower, 1,
            "GET a\nSET b 1\nGET a\nSET c 1\nGET a\nSET d 1\n");
    heard = sim_hear(sim, follower, 1, 6);
    for (uint32_t i = 0; i < 3; i++) {
        const char *pair = strstr(heard, "$5\r\nvalue\r\n-OOM ");

        cr_assert(pair != NULL, "%s", heard);
        heard = pair + 1;
    }
    sim_free(sim);
}

CASE(chain, a_lower_w_adds_no_round_trips)
{
    begin(&STRICT, 9606);
    (void)trips("KULA.QUORUM W 1\n", "+OK\r\n");
    cr_expect(eq(i64, trips("SET b# 1\nHLEN a#\n", "+OK\r\n:0\r\n"), 1));
    sim_free(sim);
}

CASE(chain, a_prefix_of_scope_local_is_read_without_the_primary)
{
    int64_t from_ms;

    begin(&STRICT, 9607);
    SAYS(sim, follower, "KULA.PREFIX SET near: r 1 scope local", "+OK\r\n");
    from_ms = sim_now_ms(sim);
    sim_say(sim, follower, 1, "GET near:k\nSET b 1\n");
    cr_expect_str_eq(sim_hear(sim, follower, 1, 1), "$-1\r\n");
    cr_expect(lt(i64, sim_now_ms(sim) - from_ms, DELAY_MS));
    sim_free(sim);
}

CASE(chain, reads_with_different_quorums_share_round_trips)
{
    begin(&STRICT, 9608);
    SAYS(sim, follower, "KULA.PREFIX SET safe: w 3", "+OK\r\n");
    cr_expect(eq(i64, trips("HLEN safe:#\nHLEN a#\n", NULL), 1));
    cr_expect(eq(i64, trips("HLEN a#\nSUNION s# t\n", NULL), 1));
    sim_free(sim);
}

CASE(chain, leased_reads_share_the_round_of_a_transaction)
{
    uint32_t tries = 0;

    begin(&SLOPPY, 9609);
    while (trips("HLEN a#\nHLEN b#\n", NULL) > 0)
        cr_assert(lt(u32, tries++, 100), "no lease");
    cr_expect(eq(i64, trips("HLEN a#\nMULTI\nHLEN b#\nEXEC\n", NULL), 1));
    cr_expect(eq(i64, trips("MULTI\nHLEN b#\nEXEC\n", NULL), 1));
    sim_free(sim);
}
