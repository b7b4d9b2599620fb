/*
 * Transactions that queue behind each other, as the bulk inserts of a job queue
 * do. Each is quick, but together they outlast quorum-timeout-ms and
 * busy-reply-threshold. None may fail for that.
 */
#include "sim/stories/story.h"

enum { NODES = 5, CONNECTIONS = 8, PIPELINE = 40 };

#define TOUCH_MANY                                                             \
    "EVAL \"for i = 1, 8 do redis.call('INCR', 'key' .. i) end "               \
    "return redis.call('INCR', 'id')\" "
#define ALL_KEYS "9 id key1 key2 key3 key4 key5 key6 key7 key8"

static struct sim *
start(uint64_t seed)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, seed);

    sim_set_setting(sim, SETTING_BUSY_REPLY_THRESHOLD, "1500");
    return sim;
}

/* The line must count in `id`. Pipeline it through each node in turn. */
static void
counts_in_order(struct sim *sim, const char *line)
{
    for (uint32_t node = 0; node < NODES; node++) {
        struct buf lines = {0}, replies = {0};

        for (uint32_t i = 1; i <= PIPELINE; i++) {
            buf_must_printf(&lines, "%s\r\n", line);
            buf_must_printf(&replies, ":%u\r\n", node * PIPELINE + i);
        }
        buf_must_add(&lines, "", 1);
        buf_must_add(&replies, "", 1);
        sim_say(sim, node, 0, lines.data);
        cr_assert(eq(str, (char *)(uintptr_t)sim_hear(sim, node, 0, PIPELINE),
                     replies.data),
                  "node %u", node);
        buf_deinit(&lines);
        buf_deinit(&replies);
    }
}

CASE(backlog, a_long_pipeline_of_cross_node_scripts_succeeds)
{
    struct sim *sim = start(1);

    counts_in_order(sim, TOUCH_MANY ALL_KEYS);
    sim_free(sim);
}

/* These are forwarded, and become transactions at the primary. */
CASE(backlog, a_long_pipeline_of_scripts_with_undeclared_keys_succeeds)
{
    struct sim *sim = start(2);

    counts_in_order(sim, TOUCH_MANY "1 id");
    sim_free(sim);
}

CASE(backlog, a_long_pipeline_that_borrows_slots_succeeds)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 3);

    for (uint32_t i = 0; i < 400; i++)
        sim_say(sim, 0, 0, TOUCH_MANY ALL_KEYS "\r\n");
    cr_assert(strchr(sim_hear(sim, 0, 0, 400), '-') == NULL);
    SAYS(sim, 1, "GET id", "$3\r\n400\r\n");
    sim_free(sim);
}

CASE(backlog, many_clients_wait_their_turn_without_busy)
{
    struct sim *sim = start(4);
    uint32_t i;

    for (i = 0; i < NODES * CONNECTIONS; i++) {
        sim_say(sim, i % NODES, i / NODES,
                "EVAL \"for i = 1, 40 do redis.call('INCR', KEYS[i % 9 + 1]) "
                "end return 1\" " ALL_KEYS "\r\n");
    }
    for (i = 0; i < NODES * CONNECTIONS; i++) {
        cr_assert(eq(str,
                     (char *)(uintptr_t)sim_hear(sim, i % NODES, i / NODES, 1),
                     ":1\r\n"));
    }
    SAYS(sim, 0, "GET id", "$3\r\n160\r\n");
    sim_free(sim);
}
