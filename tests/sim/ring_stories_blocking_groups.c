/*
 * Blocking pops on many keys, which share an attempt for each replica set.
 */
#include "sim/story.h"

#include "replication/host/state.h"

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
    SAYS(sim, 0, "BRPOP " QUEUES " " QUEUES " 0.05", "*-1\r\n");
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
