/*
 * read_run.h - keep a connection's forwarded reads in one item.
 *
 * An item for each read would cost more than the read itself. So leased reads
 * of one key that follow each other share an item, called a run. Each has only
 * a ticket. Replies that this node makes between them are kept in the run too.
 *
 *     pipeline   GET a   GET b (local)   GET c   SET d   GET e
 *     queue      [ticket, reply of b, ticket]    [SET]   [ticket]
 *
 * A run is sent from the start, and is answered with its last read. It never
 * waits or has a batch. A read that must run again, or whose reply does not
 * fit, is split off as an ordinary item.
 *
 * Each read counts as a command for serials, ranks and limits. Its key is
 * chained by slot until it is answered. The run itself has no keys.
 */
#ifndef COORD_QUEUE_READ_RUN_H
#define COORD_QUEUE_READ_RUN_H

#include "coord/state.h"

/* Queue a located read of one key. The caller must send the ticket. */
struct ticket *read_run_add(struct coord *coord, const struct cmd_call *call,
                            const struct store_key *key);
/* Add replies behind a run's last read. Return false if they do not fit. */
bool read_run_add_text(struct queue_item *run, struct bytes text);
/* Append an answered run's replies. Return the bytes of its reads' own. */
size_t read_run_collect(const struct queue_item *run, struct client *client,
                        struct buf *out);
/* Replace an unanswered ticket by a sent item, which the caller must answer or
 * return. The reads before and after it stay in runs. */
struct queue_item *read_run_split(struct coord *coord, struct ticket *ticket);

static inline bool
read_run_fits(const struct queue_item *run, size_t bytes)
{
    return run->data.used + bytes <= QUEUE_RUN_BYTES;
}

/* Return a read's arguments in wire form, or its reply once it has one. */
static inline struct bytes
read_run_bytes(const struct ticket *ticket)
{
    return bytes_of(ticket->key.item->data.data + ticket->at, ticket->size);
}

#endif
