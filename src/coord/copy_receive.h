/*
 * copy_receive.h - accept or refuse a COPY. frames.h has the formats.
 */
#ifndef COORD_COPY_RECEIVE_H
#define COORD_COPY_RECEIVE_H

#include "coord/state.h"

/* Merge the copy's records or send a NACK. The link acknowledges by count, so
 * the NACK comes before the ACK that covers the copy. A malformed frame breaks
 * the link. */
/* With `may_wait`, return false without any effect if the copy builds on a
 * change that is probably on its way (held_frames.h). */
WARN_UNUSED bool copy_receive(struct coord *coord, struct link *link,
                              const struct frame *frame, bool may_wait);

#endif
