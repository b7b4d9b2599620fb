/*
 * Requests from a node outside the key's replica set.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/state.h"

enum { NODES = 5, DELAY_MS = 20 };

static struct sim *sim;
static uint32_t owners[3], outsider;

static void
begin_with(const struct sim_ring *ring, uint64_t seed)
{
    sim = ring_of(ring, NODES, seed);
    owners_of(sim, NODES, "key", owners);
    outsider = (uint32_t)__builtin_ctz(
        ~(1U << owners[0] | 1U << owners[1] | 1U << owners[2]));
    SAYS(sim, outsider, "SET key old", "+OK\r\n");
}

static void
begin(uint64_t seed)
{
    begin_with(&STRICT, seed);
}

static int64_t
read_ms(uint32_t count)
{
    int64_t from_ms = sim_now_ms(sim);

    for (uint32_t i = 0; i < count; i++)
        SAYS(sim, outsider, "GET key", "$3\r\nold\r\n");
    return (sim_now_ms(sim) - from_ms) / count;
}

CASE(direct, a_read_takes_one_round_trip)
{
    begin(3411);
    for (uint32_t i = 0; i < NODES * NODES; i++)
        if (i / NODES != i % NODES)
            sim_slow(sim, i / NODES, i % NODES, DELAY_MS);
    cr_expect(lt(i64, read_ms(10), 4 * DELAY_MS));
    sim_free(sim);
}

CASE(direct, a_late_follower_delays_one_read)
{
    begin(3412);
    for (uint32_t i = 1; i < 3; i++) {
        sim_slow(sim, owners[i], outsider, 200);
        cr_expect(lt(i64, read_ms(1), 150));
        cr_expect(lt(i64, read_ms(20), 40));
        sim_slow(sim, owners[i], outsider, 1);
    }
    sim_free(sim);
}

/* The primary is in a long turn while it is replaced, and finds the request
 * first. The reader's view is set back, as if it had not heard the news. */
CASE(direct, a_primary_that_does_not_know_of_its_successor_is_not_believed)
{
    struct sets *sets;
    struct set_view *view;
    int64_t until_ms;
    uint16_t deposed, successor;

    begin(3413);
    sets = sim_sets(sim, outsider);
    view = sets_view(
        sets,
        sets_id(sets,
                store_key(sim_store(sim, outsider), 0, BYTES_LIT("key")).slot));
    deposed = view->primary;
    until_ms = sim_now_ms(sim) + 4000;
    sim_partition(sim, 1U << owners[0], 1U << owners[1] | 1U << owners[2]);
    sim_busy(sim, owners[0], until_ms);
    SAYS_SOON(sim, owners[1], "SET key new", "+OK\r\n");
    cr_assert(lt(i64, sim_now_ms(sim), until_ms - 100));
    (void)sim_run(sim, until_ms - 30);
    successor = view->primary;
    view->primary = deposed;
    sim_say(sim, outsider, 0, "GET key\r\n");
    (void)sim_run_for(sim, 20);
    view->primary = successor;
    cr_expect_str_eq(sim_hear(sim, outsider, 0, 1), "$3\r\nnew\r\n");
    sim_free(sim);
}

/* The primary stays responsive, but can neither commit nor learn of its
 * successor. */
CASE(direct, requests_leave_a_primary_that_is_cut_off_from_its_followers)
{
    begin(3414);
    sim_partition(sim, 1U << owners[0], 1U << owners[1] | 1U << owners[2]);
    sim_say(sim, outsider, 0, "APPEND key er\r\n");
    (void)sim_run_for(sim, 20);
    sim_say(sim, outsider, 1, "EXISTS key\r\n");
    cr_expect_str_eq(sim_hear(sim, outsider, 0, 1), ":5\r\n");
    cr_expect_str_eq(sim_hear(sim, outsider, 1, 1), ":1\r\n");
    sim_heal(sim);
    is_equal(sim, NODES);
    SAYS(sim, owners[0], "GET key", "$5\r\nolder\r\n");
    sim_free(sim);
}

CASE(direct, a_request_whose_transfer_outlasts_the_timeout_is_served)
{
    struct sim_ring slow = STRICT;
    struct buf line = {0};

    slow.slow_links = 1;
    begin_with(&slow, 3415);
    buf_must_printf(&line, "SETNX key %060000d\r\n%c", 0, '\0');
    sim_say(sim, outsider, 0, line.data);
    cr_expect_str_eq(sim_hear(sim, outsider, 0, 1), ":0\r\n");
    buf_deinit(&line);
    sim_free(sim);
}
