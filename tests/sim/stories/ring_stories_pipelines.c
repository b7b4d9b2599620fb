/*
 * Stories of long pipelines: overload, and commands that are split by node.
 */
#include "sim/stories/story.h"

static void
gather(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)conn;
    buf_must_add(context, bytes.data, bytes.size);
}

/* Return how long the replies took. They must equal `expected`. */
static int64_t
run_pipelines(struct sim *sim, uint32_t count, const struct buf *requests,
              const struct buf *expected)
{
    struct sim_conn *conns[8];
    struct buf replies[ARRAY_LEN(conns)] = {0};
    int64_t from_ms = sim_now_ms(sim);
    uint32_t i;

    cr_assert(count <= ARRAY_LEN(conns));
    for (i = 0; i < count; i++) {
        conns[i] = sim_connect(sim, 0, 0, &replies[i], NULL, gather);
        sim_send(sim, conns[i], buf_bytes(&requests[i]));
    }
    for (i = 0; i < count; i++) {
        while (replies[i].used < expected->used &&
               sim_now_ms(sim) - from_ms < QUIET_MS)
            (void)sim_run_for(sim, 1);
        cr_expect(bytes_equal(buf_bytes(&replies[i]), buf_bytes(expected)),
                  "client %u: %.*s", i, (int)min_u64(replies[i].used, 200),
                  replies[i].data);
        sim_disconnect(sim, conns[i]);
        buf_deinit(&replies[i]);
    }
    return sim_now_ms(sim) - from_ms;
}

CASE(ring_pipelines, an_overloaded_ring_slows_its_clients_down)
{
    enum { CLIENTS = 8, COMMANDS = 1000 };
    struct sim_ring slow = SLOPPY;
    struct buf requests[CLIENTS] = {0}, expected = {0};
    struct sim *sim;
    uint32_t client, i;

    slow.slow_links = 1;
    sim = ring_of(&slow, 3, 2101);
    for (i = 0; i < COMMANDS; i++) {
        for (client = 0; client < CLIENTS; client++)
            buf_must_printf(&requests[client], "SET %u:%u v\r\n", client, i);
        buf_must_printf(&expected, "+OK\r\n");
    }
    /* The load is several times what the links carry within the timeout. */
    cr_expect(run_pipelines(sim, CLIENTS, requests, &expected) > 3000);
    cr_expect(strstr(sim_call(sim, 0, "INFO ring"),
                     "coordinator_throttled:0\r") == NULL);
    for (client = 0; client < CLIENTS; client++)
        buf_deinit(&requests[client]);
    buf_deinit(&expected);
    sim_free(sim);
}

CASE(ring_pipelines, distance_is_not_taken_for_overload)
{
    enum { CLIENTS = 8, COMMANDS = 1000, ROUND_TRIP_MS = 120 };
    struct buf requests[CLIENTS] = {0}, expected = {0};
    struct sim_ring far = SLOPPY;
    struct sim *sim;
    uint32_t client, i;

    far.datacenters = 2;
    far.wan_delay_ms = ROUND_TRIP_MS / 2;
    far.scope = "each";
    far.home = "dc1";
    sim = ring_of(&far, 6, 2103);
    (void)sim_run_for(sim, 2000);
    for (i = 0; i < COMMANDS; i++) {
        for (client = 0; client < CLIENTS; client++)
            buf_must_printf(&requests[client], "SET %u:%u v\r\n", client, i);
        buf_must_printf(&expected, "+OK\r\n");
    }
    /* With 128 in flight, they would take more than 60 round trips. */
    cr_expect(lt(i64, run_pipelines(sim, CLIENTS, requests, &expected),
                 25 * ROUND_TRIP_MS));
    for (client = 0; client < CLIENTS; client++)
        buf_deinit(&requests[client]);
    buf_deinit(&expected);
    sim_free(sim);
}

CASE(ring_pipelines, split_commands_wait_only_for_their_own_slots)
{
    enum { ROUNDS = 40, DELAY_MS = 10 };
    struct sim *sim = ring_of(&SLOPPY, 5, 2102);
    struct buf requests = {0}, expected = {0};
    uint32_t i;

    /* By default, each DEL would wait for the EXISTS of the round before. */
    SAYS(sim, 0, "CONFIG SET pipeline-order none", "+OK\r\n");
    for (i = 0; i < 25; i++)
        if (i / 5 != i % 5) sim_slow(sim, i / 5, i % 5, DELAY_MS);
    for (i = 0; i < ROUNDS; i++) {
        buf_must_printf(&requests,
                        "MSET a%u 1 b%u 2 c%u 3\r\nINCR b%u\r\n"
                        "MGET a%u b%u c%u\r\nDEL a%u c%u\r\nEXISTS a%u b%u\r\n",
                        i, i, i, i, i, i, i, i, i, i, i);
        buf_must_printf(&expected, "+OK\r\n:3\r\n*3\r\n$1\r\n1\r\n$1\r\n3\r\n"
                                   "$1\r\n3\r\n:2\r\n:1\r\n");
    }
    /* One after another, the rounds would take five round trips each. */
    cr_expect(run_pipelines(sim, 1, &requests, &expected) <
              ROUNDS * 2 * DELAY_MS * 2);
    buf_deinit(&requests);
    buf_deinit(&expected);
    sim_free(sim);
}
