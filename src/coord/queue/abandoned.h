/*
 * abandoned.h - drop the writes of a client that has given up on them.
 *
 * Such a client may have stored a newer value through another node, which the
 * old write would replace. But a client may also send a pipeline and close
 * without reading, and then expects it to run. So a queue is abandoned only if
 * one of its writes has waited for a quorum, or through a suspension of this
 * node. From then on, none of its commands starts.
 */
#ifndef COORD_QUEUE_ABANDONED_H
#define COORD_QUEUE_ABANDONED_H

#include "coord/state.h"

/* As long as Sentinel goes on naming a silent node. */
enum { ABANDONED_AFTER_MS = 400 };

static inline bool
abandoned_is_old(const struct coord *coord, uint64_t began_us)
{
    return UNLIKELY(coord->env->wall_us >=
                    began_us + UINT64_C(1000) * ABANDONED_AFTER_MS);
}

/* Return true if the command of this item or op, or of the op that it is a part
 * of, is abandoned. These may ask the host whether the client has gone. */
bool abandoned_check_item(struct coord *coord, const struct queue_item *item);
bool abandoned_check_op(struct coord *coord, const struct op *op);
/* The same for any command in the op's batch. */
bool abandoned_check_batch(struct coord *coord, const struct op *op);

/* The same, but not for the steps that end a transaction or a flush. */
bool abandoned_may_cancel(struct coord *coord, const struct cmd_call *call,
                          const struct op *op);

/* Return false if those would, at less cost. */
static inline bool
abandoned_may_be_item(const struct coord *coord, const struct queue_item *item)
{
    return item->queue == NULL || UNLIKELY(item->queue->is_abandoned) ||
           abandoned_is_old(coord, item->began_us);
}

static inline bool
abandoned_may_be_op(const struct coord *coord, const struct op *op)
{
    return op->asker.item != NULL
               ? UNLIKELY(op->asker.item->queue->is_abandoned) ||
                     abandoned_is_old(coord, op->began_us)
               : op->asker.parent != NULL;
}

#endif
