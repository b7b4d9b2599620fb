/*
 * batching.h - give consecutive commands of a pipeline one op.
 *
 * They must all read or all write, in one replica set and with one quorum. The
 * op runs them as one command (command/cmd_batch.h), so they share a request
 * and an entry, or a round of positions. batch_op.h takes it apart again.
 */
#ifndef COORD_BATCHING_H
#define COORD_BATCHING_H

#include "coord/state.h"

/* cmd_router.plan. */
void batching_plan(void *self, const struct client *client,
                   struct cmd_preview *commands, uint32_t count);
/* Return true if a batch has taken the client's call, whose key is located.
 * Otherwise the caller submits the open batch, and then routes the call. */
bool batching_take(struct coord *coord, struct cmd_call *call);
/* Route the open batch, if there is one. Also cmd_router.submit. */
void batching_submit(void *self);

#endif
