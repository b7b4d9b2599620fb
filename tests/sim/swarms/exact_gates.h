/*
 * exact_gates.h - check blocking commands whose keys are in several sets.
 *
 * A keeper closes a gate: it fills an urgent list, or destroys one stream's
 * group. Until it opens the gate again, no worker may take from the list that
 * comes later, or from the other stream.
 */
#ifndef SIM_SWARMS_EXACT_GATES_H
#define SIM_SWARMS_EXACT_GATES_H

#include "sim/swarms/exact_clients.h"

enum { GATE_LISTS, GATE_STREAMS, GATES, GATE_CLIENTS = 4 * GATES };

struct exact_gates {
    struct exact_clients *clients; /* which set the pace */
    uint64_t checks;
    struct gate {
        uint32_t name; /* of its keys, which are given up after an error */
        enum { GATE_NEW, GATE_OPEN, GATE_CLOSED } state;
        int64_t count; /* when it was closed */
    } gates[GATES];
    /* The first of each gate is its keeper. */
    struct gate_client {
        struct exact_gates *all;
        struct sim_conn *conn;
        uint32_t node, awaited;
        uint64_t life;
        struct buf input;
        size_t parsed;
    } each[GATE_CLIENTS];
};

void exact_gates_start(struct exact_gates *all, struct exact_clients *clients);
/* Wait for the last replies. The clients must be resting. */
void exact_gates_end(struct exact_gates *all);

#endif
