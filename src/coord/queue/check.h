/*
 * check.h - assert the rules of coord/README for a connection's queue. Call
 * these functions through CHECK_RULES().
 */
#ifndef COORD_QUEUE_CHECK_H
#define COORD_QUEUE_CHECK_H

#include "base/rule.h"
#include "coord/queue/queue_item.h"

/* The item has just joined a batch, under precedence or in a chain. `previous`
 * is the last unanswered item before it, or NULL. */
void queue_check_precedence(const struct queue_item *item);
void queue_check_chained(const struct queue_item *item,
                         const struct queue_item *previous);
/* All items that may leave have left. */
void queue_check_turn(const struct client_queue *queue);
/* The op has ended without results, and its items wait again. */
void queue_check_returned(const struct op *op);

#endif
