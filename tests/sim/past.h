/*
 * past.h - what happens to a ring over the years, so that tests do not only see
 * new rings: departures, restarts, partitions and counters of many runs.
 */
#ifndef SIM_PAST_H
#define SIM_PAST_H

#include "sim/check.h"

/* The members are the nodes below `nodes`. Failures go to `verdict`, and after
 * one the functions below return without waiting. */
struct past {
    struct sim *sim;
    struct verdict *verdict;
    uint32_t nodes;
};

/* Run until the ring is quiet. `what` names the event in a failure. */
void past_settle(struct past *past, const char *what);
/* Run until no node expects writes from another side of a partition. */
void past_rest(struct past *past);
/* Run until the node has exited, as after SHUTDOWN or its removal. */
void past_await_exit(struct past *past, uint32_t node);
/* Each of these also settles the ring. */
void past_join(struct past *past, uint32_t count);  /* after the last member */
void past_leave(struct past *past, uint32_t count); /* the last members */
void past_restart(struct past *past, uint32_t node);

/* Return sim_ring.frees_numbers for a swarm: true in three seeds of four. */
bool past_frees_numbers(uint64_t seed);
/* In half of the seeds, give the ring a history. SIM_HISTORY=1 selects all
 * seeds, and 0 none. The nodes below `nodes` are up, and have no clients yet.
 * No key remains, except for `counters` keys that are named `prefix` and a
 * number from 0: old counters with the value 0. */
void past_live(struct sim *sim, uint32_t nodes, const char *prefix,
               uint32_t counters, struct verdict *verdict);

#endif
