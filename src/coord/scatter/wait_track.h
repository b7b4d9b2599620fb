/*
 * wait_track.h - remember which slots a connection has written, for WAIT.
 */
#ifndef COORD_SCATTER_WAIT_TRACK_H
#define COORD_SCATTER_WAIT_TRACK_H

#include "coord/state.h"

/* Return the local client behind an asker or its parents, or NULL. */
struct client *wait_track_client(const struct asker *asker);
/* Note the op's slots. Beyond CLIENT_WROTE_MAX, all slots count. */
void wait_track_note(const struct op *op);
/* The same for an item of a queue. */
void wait_track_note_item(const struct queue_item *item);
void wait_track_note_slot(struct client_wrote *wrote, uint32_t slot);

#endif
