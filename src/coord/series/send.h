/*
 * send.h - add a chain's reads to series, and send their parts.
 */
#ifndef COORD_SERIES_SEND_H
#define COORD_SERIES_SEND_H

#include "coord/state.h"

/* Return true if a client's located plain read has joined a series, without an
 * item of its own. The ring has series, and the client's queue is a chain. */
bool series_send_call(struct coord *coord, struct cmd_call *call);
/* Return true if the waiting reads from this one on need more than one set. Its
 * kind has its set. */
bool series_is_worthwhile(const struct coord *coord,
                          const struct queue_item *item);
/* Return true if a waiting read has joined a series. `previous` is NULL, or the
 * item before it, which is in one. */
bool series_send_item(struct coord *coord, struct queue_item *item,
                      const struct queue_item *previous);

#endif
