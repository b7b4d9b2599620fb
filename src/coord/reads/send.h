/*
 * send.h - collect a turn's leased reads in one frame for each node.
 */
#ifndef COORD_READS_SEND_H
#define COORD_READS_SEND_H

#include "coord/coord_link.h"

enum { READ_CHECK_MS = 10 }; /* for overdue reads */

/* Return true if the located call may go in READS. `item` was made of it. */
bool read_send_takes(const struct coord *coord, const struct cmd_call *call,
                     const struct queue_item *item);
/* Send such an item, or a part of one. */
void read_send_item(struct coord *coord, struct coord_link *link,
                    struct queue_item *item);
/* Write the open frames to their links. */
void read_send_all(struct coord *coord);
/* Add an item to one of its link's lists, after `previous` unless it is empty.
 */
void read_send_list(struct coord *coord, struct read_list *list,
                    struct queue_item *previous, struct queue_item *item);

#endif
