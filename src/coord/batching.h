/*
 * batching.h - send the batches of a turn (one_set/batch.h).
 *
 * A batch gets an op, which runs its commands as one (command/cmd_batch.h). So
 * they share a request and an entry, or a round of positions. batch_op.h hands
 * the replies back. A batch of one needs no further op.
 */
#ifndef COORD_BATCHING_H
#define COORD_BATCHING_H

#include "coord/state.h"

void batching_submit(struct coord *coord);

#endif
