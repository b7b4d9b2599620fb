/*
 * acks.h - resolve the copies that were sent on a link: acknowledged by count,
 * refused singly, or lost with the link. A copy belongs to a write, a read
 * repair or a hint.
 */
#ifndef COORD_ACKS_H
#define COORD_ACKS_H

#include "coord/coord_link.h"

/* Resolve the link's oldest copy, which has been acknowledged. */
WARN_UNUSED struct outcome acks_accepted(struct coord *coord,
                                         struct link *link);
/* Resolve the oldest copy of a broken link. It may have been stored. */
WARN_UNUSED struct outcome acks_lost(struct coord *coord, struct link *link);
/* Handle NACK. */
WARN_UNUSED struct outcome acks_refused(struct coord *coord, struct link *link,
                                        const struct frame *frame);

#endif
