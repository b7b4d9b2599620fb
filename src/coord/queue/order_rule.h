/*
 * order_rule.h - choose between a chain (chain.h) and precedence
 * (queue_precedence.h).
 *
 * A queue keeps the rule that it began with. When the choice changes, its
 * client's next command waits until the queue is empty.
 */
#ifndef COORD_QUEUE_ORDER_RULE_H
#define COORD_QUEUE_ORDER_RULE_H

#include "coord/state.h"

/* Return true if the ring, the connection or its user has chosen `none`. */
bool order_rule_is_none(const struct coord *coord, const struct client *client);
bool order_rule_is_chain(const struct coord *coord,
                         const struct client *client);
/* Return true if a command of several sets must take effect at one instant.
 * `queue` may be NULL. */
bool order_rule_isolates(const struct coord *coord,
                         const struct client_queue *queue,
                         const struct cmd_spec *spec);
/* Until the node has its sets: say whether its layout has only one. */
void order_rule_expect(struct coord *coord, bool is_one_set);

/* Return true if the queue's rule is out of date. It looks once in a turn. */
static inline bool
order_rule_has_changed(const struct coord *coord, struct client_queue *queue)
{
    if (LIKELY(queue->rule_turn == (uint32_t)coord->reads.turn)) return false;
    if (queue->is_chain != order_rule_is_chain(coord, queue->client))
        return true;
    queue->rule_turn = (uint32_t)coord->reads.turn;
    return false;
}

#endif
