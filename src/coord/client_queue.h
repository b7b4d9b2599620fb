/*
 * client_queue.h - deliver a client's replies in the order of its commands.
 */
#ifndef COORD_CLIENT_QUEUE_H
#define COORD_CLIENT_QUEUE_H

#include "coord/state.h"

/* An op of a client is done: have the client collect at the end of the turn. */
void client_queue_note_done(struct coord *coord, struct op *op);
/* An op is done. Waiting for earlier commands that succeed does not use up the
 * timeout, even if the client has left. */
void client_queue_extend_next(struct coord *coord, struct op *op);
/* Call effects.finished for each client that has something to collect. */
void client_queue_turn(struct coord *coord);

/* Members of struct cmd_router, which has their contracts. */
void client_queue_behind(void *self, struct client *client, struct bytes text);
bool client_queue_collect(void *self, struct client *client, struct buf *out,
                          size_t most);
void client_queue_forget(void *self, struct client *client);

#endif
