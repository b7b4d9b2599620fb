/*
 * wait_track.h - remember where a connection's writes ran, for WAIT.
 */
#ifndef COORD_WAIT_TRACK_H
#define COORD_WAIT_TRACK_H

#include "coord/state.h"

/* Return the local client behind an asker or its parents, or NULL. */
struct client *wait_track_client(const struct asker *asker);
/* Note that the op's write ran at the other end of the link, or here if it is
 * NULL. With is_elsewhere, that peer forwarded some of it. */
void wait_track_note(struct op *op, const struct link *link, bool is_elsewhere,
                     int64_t wall_ms);

#endif
