/*
 * timers.h - deadlines, retries and hedges of a worker's operations.
 */
#ifndef COORD_TIMERS_H
#define COORD_TIMERS_H

#include "coord/state.h"

/* Fail the ops whose deadline has passed, wake those whose timer is due or that
 * wait for a change that has happened, and hedge late reads. */
void timers_turn(struct coord *coord);
/* Finish the ops in STEP_AWAIT that can be answered. */
void timers_poll_awaits(struct coord *coord);

#endif
