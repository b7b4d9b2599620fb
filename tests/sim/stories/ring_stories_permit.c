/*
 * KULA.SAFETOSTOP RESERVE in whole rings.
 */
#include "sim/inside.h"
#include "sim/stories/steady_load.h"
#include "sim/stories/story.h"

#include <stdio.h>

enum { PERMIT_MS = 20000, DETECTED_MS = 8000 };

static const char RESERVE[] = "KULA.SAFETOSTOP RESERVE 20";

static bool
says_safe(const char *reply)
{
    return strstr(reply, "safe\r\n:1") != NULL;
}

/* Return the first reply that is not pending. */
static const char *
reserve(struct sim *sim, uint32_t node)
{
    const char *reply;

    while (strstr(reply = sim_call(sim, node, RESERVE), "pending\r\n:1"))
        (void)sim_run_for(sim, 20);
    return reply;
}

CASE(permit, one_node_holds_it_until_it_expires_or_is_released)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 1);

    cr_assert(says_safe(reserve(sim, 2)));
    cr_assert(strstr(reserve(sim, 0), "holds or is acquiring") != NULL);
    cr_assert(says_safe(sim_call(sim, 0, "KULA.SAFETOSTOP")));
    (void)sim_run_for(sim, PERMIT_MS - 1000);
    cr_assert(not(says_safe(reserve(sim, 0))));
    (void)sim_run_for(sim, 1200);
    cr_assert(says_safe(reserve(sim, 0)));
    SAYS(sim, 0, "KULA.SAFETOSTOP RELEASE", "+OK\r\n");
    cr_assert(says_safe(reserve(sim, 1)));
    REFUSES(sim, 0, "KULA.SAFETOSTOP RESERVE 0", "-ERR a permit lasts");
    REFUSES(sim, 0, "KULA.SAFETOSTOP RESERVE 3601", "-ERR a permit lasts");
    REFUSES(sim, 0, "KULA.SAFETOSTOP RESERVE", "-ERR syntax");
    sim_free(sim);
}

/* The witness has forgotten the first request, and the holder is cut off. */
CASE(permit, a_restart_and_a_partition_do_not_yield_a_second_one)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 2);

    cr_assert(says_safe(reserve(sim, 0)));
    sim_crash(sim, 2, false);
    sim_start(sim, 2);
    becomes_quiet(sim, 3, PERMIT_MS / 2);
    cr_assert(says_safe(reserve(sim, 0)));
    sim_partition(sim, 1, 2);
    cr_assert(says_safe(sim_call(sim, 1, "KULA.SAFETOSTOP")));
    cr_assert(not(says_safe(reserve(sim, 1))));
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(not(says_safe(reserve(sim, 1))));
    cr_assert(not(says_safe(reserve(sim, 2))));
    sim_free(sim);
}

/* Ask each waiting node once. Return those that got the permit, as bits. */
static uint32_t
ask_waiting(struct sim *sim, uint32_t waiting)
{
    uint32_t stopping = 0, i;

    for (i = 0; i < sim->config.nodes; i++) {
        if ((waiting >> i & 1) && says_safe(sim_call(sim, i, RESERVE)))
            stopping |= 1u << i;
    }
    return stopping;
}

static void
restart_without_data(struct sim *sim, uint32_t node)
{
    int64_t until_ms = sim_now_ms(sim) + UP_MS;

    sim_say(sim, node, 0, "SHUTDOWN\r\n");
    while (!sim->nodes[node].is_down && sim_now_ms(sim) < until_ms)
        (void)sim_run_for(sim, 1);
    cr_assert(sim->nodes[node].is_down);
    sim_exit(sim, node);
    sim->nodes[node].is_down = false;
    sim_start(sim, node);
}

CASE(permit, nodes_that_all_want_to_restart_take_turns)
{
    uint32_t seed;

    for (seed = 1; seed <= 2; seed++) {
        uint32_t nodes = 2 + seed, waiting = (1u << nodes) - 1;
        struct sim *sim = ring_of(&STRICT, nodes, seed);
        int64_t until_ms = sim_now_ms(sim) + UP_MS;
        struct steady_load *load;

        set_keys(sim, 0, 100, "v");
        load = steady_load_new(sim, nodes);
        while (waiting != 0) {
            uint32_t stopping = ask_waiting(sim, waiting);

            cr_assert(__builtin_popcount(stopping) <= 1);
            cr_assert(sim_now_ms(sim) < until_ms);
            if (stopping != 0)
                restart_without_data(sim, (uint32_t)__builtin_ctz(stopping));
            waiting &= ~stopping;
            (void)sim_run_for(sim, 10);
        }
        cr_assert(eq(u32, steady_load_end(load), 0));
        is_equal(sim, nodes);
        has_keys(sim, 0, 100, "v");
        sim_free(sim);
    }
}

/* With four copies, an election needs three owners for W = 2. */
CASE(permit, a_sloppy_ring_keeps_enough_owners_for_an_election)
{
    for (uint8_t w = 1; w <= 2; w++) {
        struct sim_ring ring = SLOPPY;
        struct sim *sim;

        ring.replicas = 4;
        ring.write_quorum = w;
        sim = ring_of(&ring, 4, 3);
        cr_assert(says_safe(sim_call(sim, 0, "KULA.SAFETOSTOP")));
        sim_crash(sim, 3, false);
        (void)sim_run_for(sim, DETECTED_MS);
        cr_assert(not(says_safe(sim_call(sim, 0, "KULA.SAFETOSTOP"))));
        sim_free(sim);
    }
}

/* Only node 1 enables search, so only it builds rows. */
CASE(permit, a_stop_waits_until_the_owners_have_their_rows)
{
    enum { DOCUMENTS = 300, INDEXES = 100 };
    struct sim *sim = ring_of(&SLOPPY, 3, 1);
    char line[3100];

    sim_set_setting(sim, SETTING_SEARCH, "no");
    for (uint32_t i = 0; i < DOCUMENTS; i++) {
        (void)snprintf(line, sizeof(line), "HSET d:%u t %03000u", i, i);
        SAYS(sim, 0, line, ":1\r\n");
    }
    SAYS(sim, 1, "CONFIG SET search yes", "+OK\r\n");
    for (uint32_t i = 0; i < INDEXES; i++) {
        (void)snprintf(line, sizeof(line),
                       "FT.CREATE i%u STOPWORDS 1 w%u SCHEMA t TEXT", i, i);
        SAYS(sim, 1, line, "+OK\r\n");
    }
    SAYS(sim, 1, "CONFIG SET search no", "+OK\r\n");
    (void)sim_run_for(sim, 200);
    cr_assert(says_safe(sim_call(sim, 1, "KULA.SAFETOSTOP")));

    SAYS(sim, 1, "CONFIG SET search yes", "+OK\r\n");
    (void)sim_run_for(sim, 200);
    cr_assert(strstr(sim_call(sim, 1, "KULA.SAFETOSTOP"), "being indexed") !=
              NULL);
    cr_assert(not(says_safe(reserve(sim, 0))));
    (void)sim_run_for(sim, PERMIT_MS);
    cr_assert(strstr(sim_call(sim, 1, "INFO search"), "rows:30000\r") != NULL);
    cr_assert(says_safe(reserve(sim, 0)));
    sim_free(sim);
}
