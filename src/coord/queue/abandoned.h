/*
 * abandoned.h - the commands of a client that has given up on them.
 *
 * Such a client may have stored a newer value through another node, which an
 * old SET would replace. But a client may also send a pipeline and close
 * without reading, and then expects it to run. So a closed connection is late
 * only if its commands have waited for a quorum, or through a suspension of
 * this node. os/loop/conn.c notices those that waited in their socket.
 *
 *                                after a suspension   after a wait for a quorum
 *     DEL, UNLINK                late_delete.h        late_delete.h
 *     pushes, increments, EXPIRE run                  are dropped
 *     other writes               are dropped          are dropped
 *     reads                      run                  fail, to let writes go on
 *
 * A dropped write takes all later commands with it. Late writes are strict,
 * because a provisional one would win against newer writes of the majority.
 */
#ifndef COORD_QUEUE_ABANDONED_H
#define COORD_QUEUE_ABANDONED_H

#include "base/timing.h"
#include "coord/state.h"

static inline bool
abandoned_is_old(const struct coord *coord, uint64_t began_us)
{
    return UNLIKELY(coord->env->wall_us >=
                    began_us + UINT64_C(1000) * ABANDONED_AFTER_MS);
}

/* For struct cmd_router. */
bool abandoned_admits(void *self, const struct cmd_call *call);
/* An item has joined a late queue, or has its answer there. */
void abandoned_note_item(struct coord *coord, struct queue_item *item);
void abandoned_note_answer(struct coord *coord, const struct queue_item *item);

/* Return true if the command of this item, or of the op that it is a part of,
 * is late. The checks may ask the host whether the client has gone. */
bool abandoned_check_item(struct coord *coord, const struct queue_item *item);
/* The same for any command in the op's batch. */
bool abandoned_check_batch(struct coord *coord, const struct op *op);

/* Return true if the op is late, and must not run as it is. */
bool abandoned_check_op(struct coord *coord, const struct op *op);
/* The same, but not for the steps that end a transaction or a flush. */
bool abandoned_may_cancel(struct coord *coord, const struct cmd_call *call,
                          const struct op *op);
/* Fail such an op, which has not run, or adapt it and run it again. */
WARN_UNUSED struct outcome abandoned_restart(struct coord *coord,
                                             const struct cmd_call *call,
                                             struct op *op);

/* Return false if the checks would, at less cost. */
static inline bool
abandoned_may_be_item(const struct coord *coord, const struct queue_item *item)
{
    return item->queue == NULL ||
           UNLIKELY(item->queue->late.cause != LATE_NONE) ||
           abandoned_is_old(coord, item->began_us);
}

static inline bool
abandoned_may_be_op(const struct coord *coord, const struct op *op)
{
    return op->asker.item != NULL
               ? UNLIKELY(op->asker.item->queue->late.cause != LATE_NONE) ||
                     abandoned_is_old(coord, op->began_us)
               : op->asker.parent != NULL;
}

#endif
