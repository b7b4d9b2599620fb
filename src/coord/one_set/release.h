/*
 * release.h - free the replies that a set remembers for an idle worker.
 *
 * Each request reports the replies that its worker has seen. After the last
 * one, RELEASE does. If that is lost, the set drops them much later by itself.
 *
 * RELEASE payload: varint set, session, run, answered
 */
#ifndef COORD_ONE_SET_RELEASE_H
#define COORD_ONE_SET_RELEASE_H

#include "coord/state.h"

/* Call it once ordered.release_ms is reached. */
void release_turn(struct coord *coord);
void release_frame(struct coord *coord, struct link *link,
                   const struct frame *frame);

#endif
