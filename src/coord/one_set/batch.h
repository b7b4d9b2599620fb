/*
 * batch.h - collect the commands of all of a worker's clients by replica set.
 *
 * A batch is open until the end of the turn (coord/batching.h). A batch of
 * writes has its number from the start, so later commands can follow it. It
 * also takes the reads that must follow a write.
 *
 * A client's writes never join a batch older than its last one, so they are
 * sent to their set in order.
 */
#ifndef COORD_ONE_SET_BATCH_H
#define COORD_ONE_SET_BATCH_H

#include "coord/one_set/client_order.h"
#include "coord/state.h"

/* A located command that looks for a batch. */
struct batch_request {
    const struct cmd_call *call;
    struct client *client;
    uint64_t set;
    struct quorum quorum;
    struct predecessor after;
    uint8_t phase;                /* of struct batch_kind */
    const struct set_batch *only; /* no other will do; NULL: any */
};

/* Add the command to a batch as its last member, whose op the caller sets.
 * Return NULL if it cannot share a request. */
struct set_batch *batch_put(struct coord *coord, struct batch_request *request);
/* The same for coord->op. Return true if it has entered STEP_BATCHED. */
bool batch_join(struct coord *coord, struct batch_request *request);
/* Close the unsent batches, and return them as a list, oldest first. */
struct set_batch *batch_close_all(struct coord *coord);
void batch_free_unsent(struct coord *coord);

#endif
