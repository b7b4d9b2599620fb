/*
 * chain.h - give all commands of a connection the order in which they were
 * sent.
 *
 * An item looks only at the latest unanswered one before it:
 *
 *     that one is            the item
 *     in its set's log       follows it there; a read runs early (early_read.h)
 *     a read outside it      passes it, if only reads remain in the queue
 *     anywhere else          waits for its reply
 *
 * The first item is logged if it writes, or if a write is behind it. A read
 * that has passed counts only if it is answered next, and shows no earlier
 * position.
 *
 * A divided ring has no log for all. There, items that would take several round
 * trips go in a window or a series, and later ones either join that or wait.
 *
 * An item of a set without a quorum is loose. It keeps its order only within
 * its slots, so that its waiting holds up no other set.
 */
#ifndef COORD_QUEUE_CHAIN_H
#define COORD_QUEUE_CHAIN_H

#include "coord/state.h"

/* Send the queue's waiting items, up to the first that must go on waiting. */
void chain_send(struct coord *coord, struct client_queue *queue);
/* As client_order_accepts(). */
bool chain_accepts(struct queue_item *item, const struct read_order *order,
                   const struct set_batch *batch);

#endif
