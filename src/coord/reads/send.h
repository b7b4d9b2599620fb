/*
 * send.h - collect a turn's leased reads in one frame for each node.
 */
#ifndef COORD_READS_SEND_H
#define COORD_READS_SEND_H

#include "coord/coord_link.h"

enum { READ_CHECK_MS = 10 }; /* for overdue reads */

/* Return true if the located call may go in READS, unless it must travel alone.
 * `expected` is the size of its client's recent replies. */
bool read_send_takes(const struct coord *coord, const struct cmd_call *call,
                     size_t expected);
/* Send such a read of a run. */
void read_send_ticket(struct coord *coord, struct coord_link *link,
                      struct ticket *ticket);
/* Send such an item of several keys, or a part of one. */
void read_send_item(struct coord *coord, struct coord_link *link,
                    struct queue_item *item);
struct read_request_context {
    const struct batch_kind *kind;
    struct bytes args; /* in wire form */
    size_t expected;
    int64_t wall_ms; /* of a series; 0: it is in none */
};

/* Send a located part of a series. */
void read_send_part(struct coord *coord, struct coord_link *link,
                    struct ticket *ticket, const struct cmd_call *call,
                    const struct read_request_context *context);
/* Write the open frames to their links. */
void read_send_all(struct coord *coord);

/* Add a ticket to one of its link's lists, after `previous` unless it is empty.
 */
static inline void
read_send_list(struct coord *coord, struct read_list *list,
               struct ticket *previous, struct ticket *ticket)
{
    struct ticket **at =
        list->count++ > 0 ? &previous->next_asked : &list->first;

    if (coord->reads.unanswered++ == 0)
        coord->reads.overdue_ms = coord_now(coord) + READ_CHECK_MS;
    ticket->next_asked = *at;
    *at = ticket;
    if (ticket->next_asked == NULL) list->last = ticket;
}

#endif
