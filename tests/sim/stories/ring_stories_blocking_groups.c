/*
 * Pops and stream reads on many keys share an attempt for each replica set.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/state.h"

#include <stdio.h>

enum { NODES = 5 };

#define QUEUES "a b c d e f g h i j k l m n o p q r s t u v w x y z"

CASE(blocking_groups, empty_keys_take_one_attempt_for_each_set)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 3421);
    uint64_t sent = 0;

    /* The first writes to a set add entries of their own. */
    SAYS(sim, 0, "BRPOP " QUEUES " 5", "*-1\r\n");
    for (uint32_t i = 0; i < NODES; i++)
        sent -= sim_sets(sim, i)->entries_sent;
    /* With a shorter timeout, a transaction would confirm the result. */
    SAYS(sim, 0, "BRPOP " QUEUES " " QUEUES " 0.6", "*-1\r\n");
    for (uint32_t i = 0; i < NODES; i++)
        sent += sim_sets(sim, i)->entries_sent;
    /* Each set may also have raised its horizon. */
    cr_expect(le(u64, sent / 2, 2 * sets_status(sim_sets(sim, 0))->total));
    sim_free(sim);
}

CASE(blocking_groups, keys_keep_their_priority_and_later_errors_stay_hidden)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 3422);
    char line[48];

    SAYS(sim, 0, "SET z string", "+OK\r\n");
    for (int key = 'a'; key < 'z'; key++) {
        (void)snprintf(line, sizeof(line), "RPUSH %c 1", key);
        SAYS(sim, 0, line, ":1\r\n");
    }
    for (int key = 'a'; key < 'z'; key++) {
        (void)snprintf(line, sizeof(line),
                       "*2\r\n$1\r\n%c\r\n*1\r\n$1\r\n1\r\n", key);
        SAYS(sim, (uint32_t)key % NODES, "BLMPOP 0 26 " QUEUES " LEFT COUNT 2",
             line);
    }
    REFUSES(sim, 0, "BLPOP " QUEUES " 0", "-WRONGTYPE");
    sim_free(sim);
}

enum { STREAMS = 26 };

#define READ_GROUPS                                                            \
    "XREADGROUP GROUP g c COUNT 1 STREAMS " QUEUES                             \
    " > > > > > > > > > > > > > > > > > > > > > > > > > >"

static void
fill_streams(struct sim *sim, uint32_t entries)
{
    char line[160];

    for (int key = 'a'; key <= 'z'; key++) {
        (void)snprintf(
            line, sizeof(line),
            "EVAL \"for i = 1000, %u do "
            "redis.call('XADD', KEYS[1], i, 'f', 'v') end return 1\" 1 %c",
            999 + entries, key);
        sim_say(sim, 0, 0, line);
        (void)snprintf(line, sizeof(line), "\r\nXGROUP CREATE %c g 0\r\n", key);
        sim_say(sim, 0, 0, line);
        cr_assert_str_eq(sim_hear(sim, 0, 0, 2), ":1\r\n+OK\r\n");
    }
}

static void
delivers_from_each_stream(struct sim *sim, uint32_t node, uint32_t entry)
{
    struct buf expected = {0};

    buf_must_printf(&expected, "*%d\r\n", STREAMS);
    for (int key = 'a'; key <= 'z'; key++) {
        buf_must_printf(&expected,
                        "*2\r\n$1\r\n%c\r\n*1\r\n*2\r\n$6\r\n%u-0\r\n"
                        "*2\r\n$1\r\nf\r\n$1\r\nv\r\n",
                        key, 1000 + entry);
    }
    buf_must_add(&expected, "", 1);
    SAYS(sim, node, READ_GROUPS, expected.data);
    buf_deinit(&expected);
}

CASE(blocking_groups, streams_deliver_once_and_in_order_while_their_set_splits)
{
    enum { ENTRIES = 600 };
    struct sim *sim = ring_with_spares(NODES, 3, 3424);
    uint64_t sent = 0;

    fill_streams(sim, ENTRIES);
    for (uint32_t i = 0; i < 3; i++)
        sent -= sim_sets(sim, i)->entries_sent;
    delivers_from_each_stream(sim, 0, 0);
    for (uint32_t i = 0; i < 3; i++)
        sent += sim_sets(sim, i)->entries_sent;
    cr_expect(lt(u64, sent, STREAMS));
    sim_start(sim, 3);
    sim_start(sim, 4);
    for (uint32_t entry = 1; entry < ENTRIES; entry++)
        delivers_from_each_stream(sim, entry % 3, entry);
    cr_expect(gt(u32, sets_status(sim_sets(sim, 0))->total, 1));
    sim_free(sim);
}

CASE(blocking_groups, repeated_and_missing_streams_keep_their_order)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 3425);
    char line[64], start[32];

    fill_streams(sim, 1);
    for (int key = 'b'; key <= 'z'; key++) {
        (void)snprintf(line, sizeof(line), "XREAD STREAMS a %c a $ 0 0", key);
        (void)snprintf(start, sizeof(start), "*2\r\n*2\r\n$1\r\n%c", key);
        REFUSES(sim, 0, line, start);
        (void)snprintf(line, sizeof(line),
                       "XREADGROUP GROUP g c STREAMS %c none {%c} > > >", key,
                       key);
        REFUSES(sim, 0, line, "-NOGROUP No such key 'none'");
    }
    delivers_from_each_stream(sim, 0, 0);
    sim_free(sim);
}

CASE(blocking_groups, a_pop_goes_on_while_its_set_splits)
{
    struct sim *sim = ring_with_spares(NODES, 3, 3423);

    sim_start(sim, 3);
    sim_start(sim, 4);
    for (uint32_t round = 0; round < 300; round++) {
        for (uint32_t node = 0; node < 3; node++)
            sim_say(sim, node, node, "BLPOP " QUEUES " 0\r\n");
        REFUSES(sim, 0, "RPUSH y 1 1 1", ":");
        for (uint32_t node = 0; node < 3; node++)
            cr_assert_str_eq(sim_hear(sim, node, node, 1),
                             "*2\r\n$1\r\ny\r\n$1\r\n1\r\n");
    }
    cr_expect(gt(u32, sets_status(sim_sets(sim, 0))->total, 1));
    sim_free(sim);
}
