/*
 * reply_space.h - hold back a queue whose replies the clients' budget cannot
 * take.
 *
 * A node that is alone stops a client as soon as a large reply is unread. In a
 * ring, the client's next commands have been queued by then. So while the
 * budget is tight (node/client_budget.h), a queue that holds or expects many
 * bytes of replies sends one item at a time, each after the previous reply has
 * left.
 *
 * A large read also needs its client's turn. One of a single set takes an op,
 * which knows the real size (../one_set/large_reads.h). Any other waits here.
 */
#ifndef COORD_QUEUE_REPLY_SPACE_H
#define COORD_QUEUE_REPLY_SPACE_H

#include "coord/state.h"
#include "redis/command/buffer_budget.h"

static inline bool
reply_space_expects_much(const struct queue_item *item)
{
    return UNLIKELY(item->is_bulky ||
                    queue_item_expected(item) >= BUFFER_BUDGET_FROM);
}

/* The slow part of reply_space_governs(). */
bool reply_space_matters(const struct queue_item *item);

/* Return true if the item may leave only through reply_space_admits(). */
static inline bool
reply_space_governs(const struct coord *coord, const struct queue_item *item)
{
    return UNLIKELY(coord->env->limits.is_tight) && reply_space_matters(item);
}

/* The slow part of reply_space_admits(), with the opposite result. */
bool reply_space_hold(struct coord *coord, struct queue_item *item);

/* Return false if the item must go on waiting. Its kind.set must be current. */
static inline bool
reply_space_admits(struct coord *coord, struct queue_item *item)
{
    return !reply_space_governs(coord, item) || !reply_space_hold(coord, item);
}

/* Call it when an item that has had a turn is answered. */
void reply_space_note_reply(const struct queue_item *item, size_t bytes);

/* Return when the held queues are checked again, or INT64_MAX. */
static inline int64_t
reply_space_deadline_ms(const struct coord *coord)
{
    return LIKELY(dlist_is_empty(&coord->items.held)) ? INT64_MAX
                                                      : coord->items.held_ms;
}

/* Wake the held queues that may go on. */
void reply_space_turn(struct coord *coord);

#endif
