/*
 * item_call.h - turn a queued command back into a call.
 */
#ifndef COORD_QUEUE_ITEM_CALL_H
#define COORD_QUEUE_ITEM_CALL_H

#include "coord/state.h"

/* The proxy is its client, and its keys are not located. Return false
 * without memory. */
WARN_UNUSED bool item_call_make(struct coord *coord,
                                const struct queue_item *item,
                                struct cmd_call *call);

#endif
