/*
 * parking.h - ops that wait for slots which a transaction has leased.
 *
 * A parked op is in the queues of its slots, and is run again when its turn
 * comes. It does not time out: its deadline, and its asker's, are extended.
 * It ends with BUSY once one transaction has held a slot for
 * busy-reply-threshold, unless an outage or a stall may be the cause. A long
 * queue that moves is not an error.
 */
#ifndef COORD_TXN_PARKING_H
#define COORD_TXN_PARKING_H

#include "coord/state.h"

/* Carry out OUTCOME_WAIT, and park the op if that is needed. */
WARN_UNUSED struct outcome parking_wait(struct coord *coord, struct op *op,
                                        enum wait_reason reason);

#endif
