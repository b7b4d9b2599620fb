/*
 * A library's variables, when the runs that have changed them are undone.
 */
#include "sim/stories/story.h"

#include <stdio.h>

enum { IDS_MAX = 100000 };

/* `next` reserves five IDs at a time. With an argument, it also writes an
 * undeclared key. */
#define LIBRARY                                                                \
    "FUNCTION LOAD \"#!lua name=ids\\nlocal at, last = 0, 0 "                  \
    "redis.register_function('next', function(keys, args) "                    \
    "if at == last then last = redis.call('INCRBY', keys[1], 5) "              \
    "at = last - 5 end at = at + 1 "                                           \
    "if args[1] then redis.call('SET', at .. args[1], 1) end return at end)\""

static struct sim *
ring_with_library(uint32_t nodes, uint64_t seed)
{
    struct sim *sim = ring_of(&STRICT, nodes, seed);

    SAYS(sim, 0, LIBRARY, "$3\r\nids\r\n");
    return sim;
}

static void
take_id(bool *taken, const char *reply)
{
    const char *number = strchr(reply, ':');
    long id = number != NULL ? strtol(number + 1, NULL, 10) : 0;

    cr_assert(id > 0 && id < IDS_MAX && !taken[id], "%s", reply);
    taken[id] = true;
}

static void
gives_distinct_ids(const char *lines, uint32_t replies)
{
    enum { NODES = 5 };
    struct sim *sim = ring_with_library(NODES, 1);
    bool taken[IDS_MAX] = {0};

    for (uint32_t round = 0; round < 30; round++) {
        for (uint32_t node = 0; node < NODES; node++)
            sim_say(sim, node, 0, lines);
        for (uint32_t node = 0; node < NODES; node++)
            take_id(taken, sim_hear(sim, node, 0, replies));
        take_id(taken, sim_call(sim, 0, "FCALL next 1 k"));
    }
    sim_free(sim);
}

CASE(ring_variables, a_function_that_starts_again_leaves_no_trace)
{
    gives_distinct_ids("FCALL next 1 k order\r\n", 1);
}

CASE(ring_variables, a_later_command_undoes_a_function_that_has_returned)
{
    gives_distinct_ids("MULTI\r\nFCALL next 1 k\r\nEVAL \"redis.call('SET', "
                       "redis.call('GET', KEYS[1]), 1)\" 1 k\r\nEXEC\r\n",
                       4);
}

CASE(ring_variables, a_failover_undoes_a_function_that_has_returned)
{
    struct sim *sim = ring_with_library(3, 2);
    uint32_t first = primary_of(sim, 0, 3, "k"), other = (first + 1) % 3;
    bool taken[IDS_MAX] = {0};

    sim_partition(sim, 1U << first, 7 & ~(1U << first));
    REFUSES(sim, first, "FCALL next 1 k", "-UNCERTAIN");
    for (uint32_t i = 0; i < 5; i++)
        take_id(taken, sim_call(sim, other, "FCALL next 1 k"));
    sim_heal(sim);
    is_equal(sim, 3);
    (void)sim_run_for(sim, UP_MS);
    cr_assert(eq(u32, primary_of(sim, 0, 3, "k"), first));
    take_id(taken, sim_call(sim, first, "FCALL next 1 k"));
    sim_free(sim);
}

CASE(ring_variables, they_last_while_nothing_is_undone)
{
    static const char *const calls[] = {"FCALL next 1 k",
                                        "FCALL next 6 a b c d e f"};
    struct sim *sim = ring_with_library(5, 3);
    char reply[16];

    for (uint32_t i = 0; i < 14; i++) {
        (void)snprintf(reply, sizeof(reply), ":%u\r\n", i / 2 + 1);
        SAYS(sim, 0, calls[i % 2], reply);
    }
    sim_free(sim);
}
