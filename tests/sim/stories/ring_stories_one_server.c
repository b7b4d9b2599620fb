/*
 * Commands that describe the server give the ring's answer at every node.
 */
#include "sim/stories/story.h"

#include <stdio.h>
#include <stdlib.h>

enum { NODES = 5, KEYS = 20 };

static void
read_keys(struct sim *sim, uint32_t node)
{
    has_keys(sim, node, KEYS, "value");
    sim_run_for(sim, 100);
}

static void
are_idle(struct sim *sim, long least_s, long most_s)
{
    char line[64];

    for (uint32_t i = 0; i < KEYS * NODES; i++) {
        const char *reply;

        (void)snprintf(line, sizeof(line), "OBJECT IDLETIME key:%u", i / NODES);
        reply = sim_call(sim, i % NODES, line);
        cr_assert(reply[0] == ':' && strtol(reply + 1, NULL, 10) >= least_s &&
                      strtol(reply + 1, NULL, 10) <= most_s,
                  "node %u: %s: %s", i % NODES, line, reply);
    }
}

CASE(ring_one_server, a_read_at_any_node_ends_the_idle_time_at_all)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 1);

    set_keys(sim, 0, KEYS, "value");
    sim_run_for(sim, 60000);
    are_idle(sim, 59, 65);
    for (uint32_t node = 0; node < 2; node++) {
        read_keys(sim, node);
        are_idle(sim, 0, 0);
        sim_run_for(sim, 60000);
        are_idle(sim, 30, 62);
    }
    for (uint32_t second = 0; second < 40; second += 4) {
        read_keys(sim, 2);
        sim_run_for(sim, 4000);
        are_idle(sim, 0, 4);
    }
    sim_free(sim);
}

/* Read each key with a command whose other keys are in other replica sets. */
static void
ends_idle_time(const char *before, const char *after, bool is_in_multi)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 4);
    char line[256];

    for (uint32_t i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SADD key:%u member", i);
        SAYS(sim, 0, line, ":1\r\n");
    }
    sim_run_for(sim, 30000);
    for (uint32_t i = 0; i < KEYS; i++) {
        const char *reply;

        (void)snprintf(line, sizeof(line), "%s key:%u %s", before, i, after);
        if (is_in_multi) SAYS(sim, 0, "MULTI", "+OK\r\n");
        reply = sim_call(sim, 0, line);
        if (is_in_multi) {
            SAYS(sim, 0, "GET a", "+QUEUED\r\n");
            SAYS(sim, 0, "GET b", "+QUEUED\r\n");
            SAYS(sim, 0, "GET c", "+QUEUED\r\n");
            reply = sim_call(sim, 0, "EXEC");
        }
        cr_assert(reply[0] != '-', "%s: %s", line, reply);
    }
    sim_run_for(sim, 100);
    are_idle(sim, 0, 6);
    sim_free(sim);
}

CASE(ring_one_server, a_read_in_a_transaction_ends_the_idle_time_at_all)
{
    ends_idle_time("SMEMBERS", "", true);
}

CASE(ring_one_server, a_read_in_a_script_ends_the_idle_time_at_all)
{
    ends_idle_time("EVAL return(redis.call([[scard]],ARGV[1])) 0", "", false);
    ends_idle_time(
        "EVAL return{redis.call([[incr]],KEYS[2]),"
        "redis.call([[incr]],KEYS[3]),redis.call([[scard]],KEYS[1])} 3",
        "a b", false);
}

CASE(ring_one_server, a_read_across_sets_ends_the_idle_time_at_all)
{
    ends_idle_time("SUNION", "a b c", false);
    ends_idle_time("SUNIONSTORE d", "a b c", false);
    ends_idle_time("COPY", "d REPLACE", false);
}

CASE(ring_one_server, a_node_that_was_cut_off_calls_no_key_idle_since_then)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 2);

    set_keys(sim, 0, KEYS, "value");
    sim_run_for(sim, 120000);
    for (uint32_t node = 1; node < NODES; node++) {
        sim_cut(sim, 0, node, true);
        sim_cut(sim, node, 0, true);
    }
    sim_run_for(sim, 15000);
    read_keys(sim, 1);
    sim_run_for(sim, 5000);
    sim_heal(sim);
    sim_run_for(sim, 15000);
    are_idle(sim, 0, 25);
    sim_free(sim);
}

CASE(ring_one_server, info_keyspace_does_not_wait_long_for_a_frozen_node)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 3);
    int64_t began_ms;

    SAYS(sim, 0, "SET key value", "+OK\r\n");
    sim_pause(sim, 0, sim_now_ms(sim) + 10000);
    for (uint32_t node = 1; node < NODES; node++) {
        began_ms = sim_now_ms(sim);
        cr_expect(strstr(sim_call(sim, node, "INFO keyspace"), "db0:keys="));
        cr_expect(lt(i64, sim_now_ms(sim) - began_ms, 400));
    }
    sim_free(sim);
}
