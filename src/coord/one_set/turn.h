/*
 * turn.h - what ends the waits of a worker's operations.
 */
#ifndef COORD_ONE_SET_TURN_H
#define COORD_ONE_SET_TURN_H

#include "coord/op.h"

/* Call it once in each turn, before the timers. */
void set_turn_run(struct coord *coord);
/* The op's deadline has passed. Return true if it has been given more time,
 * because it was not waiting for a missing quorum. */
bool set_turn_extends(struct coord *coord, struct op *op);
/* Return true if a turn is due at once. */
bool set_turn_is_due(const struct coord *coord);
void set_turn_deinit(struct coord *coord);

#endif
