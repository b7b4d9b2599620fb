/*
 * early_read.h - keep the value of a logged read off the bus and out of the
 * log.
 *
 * The read first runs on this node's copy, and its batch carries the version of
 * its keys (command/cmd_batch.h). The reply stands if the primary finds that
 * version at the read's place in the log. So the copy needs no lease, and may
 * be behind, ahead of the commit or under repair.
 *
 *     item->data: arguments | [EXISTS key ...] | version | reply
 *
 * The EXISTS stands in for a command that no batch can hold, such as SUNION.
 */
#ifndef COORD_QUEUE_EARLY_READ_H
#define COORD_QUEUE_EARLY_READ_H

#include "coord/state.h"

enum early_result {
    EARLY_DONE,
    EARLY_DECLINED,  /* the primary may run it */
    EARLY_TOO_LARGE, /* for the worker's budget, and so for the log too */
};

/* For a waiting read that is about to join a logged batch. */
enum early_result early_read_run(struct coord *coord, struct queue_item *item);
/* Forget the result, so that item->data has only the arguments again. */
void early_read_drop(struct coord *coord, struct queue_item *item);
/* The same, given its batch's answer. Return the client's reply, which may be
 * in the unused part of item->data. */
struct bytes early_read_end(struct coord *coord, struct queue_item *item,
                            struct bytes answer, uint32_t *spent);

#endif
