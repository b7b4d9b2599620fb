/*
 * planner.h - derive the outstanding work from the slots' states.
 */
#ifndef REPLICA_PLANNER_H
#define REPLICA_PLANNER_H

#include "replica/keeper_state.h"

/* Request the comparisons that are needed, start elections, give tenures away,
 * and set the time of the next plan. */
void planner_run(struct keeper *keeper);

#endif
