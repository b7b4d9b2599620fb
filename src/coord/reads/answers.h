/*
 * answers.h - end the reads that were sent in READS.
 *
 *     asked --> answered
 *       |  \       ^
 *       |   postponed
 *       v       |
 *     returned <+      by the node, too early, overdue, or its link is lost
 *
 * A read has no effect, so it can be returned at any time. It then is an item
 * of its own, and gets a batch or an op, which deal with failures. A late
 * answer finds no ticket.
 */
#ifndef COORD_READS_ANSWERS_H
#define COORD_READS_ANSWERS_H

#include "coord/coord_link.h"
#include "coord/reads/format.h"

static inline bool
read_answers_match(const struct frame *reply)
{
    return (uint32_t)reply->request_id >= READ_ID_PROVEN;
}

/* Handle such a REPLY. A malformed one breaks the link. */
void read_answers_take(struct coord *coord, struct link *link,
                       const struct frame *frame);
/* Call it once coord->reads.overdue_ms has come. */
void read_answers_check_overdue(struct coord *coord);
void read_answers_link_lost(struct coord *coord, struct link *link);

#endif
