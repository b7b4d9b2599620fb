/*
 * sender.h - whether the primary or the client's node sends a script's
 * messages.
 */
#ifndef COORD_SENDER_H
#define COORD_SENDER_H

#include "redis/command/command.h"

struct coord;
struct op;

/* For a client with a subscriber. Return true if the command could overtake its
 * messages. The session is then held until they have arrived. */
bool sender_must_wait(const struct cmd_call *call);
/* For a script or transaction. Once one has left its messages to this node, so
 * does the rest of the queue, which would overtake them. */
void sender_choose(const struct coord *coord, struct op *op,
                   struct client_queue *queue);

#endif
