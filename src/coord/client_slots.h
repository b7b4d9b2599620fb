/*
 * client_slots.h - a filter of the slots in a client's queue of operations.
 *
 * It spares each command of a long pipeline a walk over the whole queue.
 */
#ifndef COORD_CLIENT_SLOTS_H
#define COORD_CLIENT_SLOTS_H

#include "coord/op.h"

/* Return false only if no op in the client's queue concerns the slot.
 * Only ops before `own` count, unless it is NULL. */
bool client_slots_may_have(struct client *client, uint32_t slot,
                           const struct op *own);
/* The same for a command that is about to join the queue. */
bool client_slots_add(struct client *client, uint32_t slot);
/* Call it after the oldest op has left the queue. */
void client_slots_leave(struct client *client, const struct op *op);

#endif
