/*
 * batching.h - send the batches of a turn (one_set/batch.h).
 *
 * A batch gets an op, which runs its commands as one (command/cmd_batch.h). So
 * they share a request and an entry, or a round of positions. batch_op.h hands
 * the replies back. A private batch travels as the bare command.
 */
#ifndef COORD_QUEUE_BATCHING_H
#define COORD_QUEUE_BATCHING_H

#include "coord/state.h"

static inline bool
batching_is_due(const struct coord *coord)
{
    return coord->items.ready != NULL || coord->ordered.unsent != NULL ||
           coord->reads.unsent != NULL;
}

void batching_submit(struct coord *coord);

#endif
