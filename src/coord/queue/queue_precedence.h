/*
 * queue_precedence.h - give each item its precedence (command/precedence.h),
 * and count a queue's items by precedence.
 *
 * Items of different precedences leave in different waves, so they do not load
 * the ring at the same time. For each item that admission.h counts, a queue may
 * therefore have an extra one of each other precedence, if that has to follow
 * some. A chain (chain.h) uses precedence only for that.
 */
#ifndef COORD_QUEUE_QUEUE_PRECEDENCE_H
#define COORD_QUEUE_QUEUE_PRECEDENCE_H

#include "coord/state.h"

/* The slow paths of queue_precedence_enter(). */
void queue_precedence_note_rewrites(struct queue_item *item,
                                    const struct cmd_call *call);
bool queue_precedence_is_release(const struct coord *coord,
                                 const struct cmd_call *exec);
void queue_precedence_note_lock(struct coord *coord,
                                const struct queue_item *item);
/* Settle the precedence of a deletion or script, and return those that it
 * follows. */
uint8_t queue_precedence_place_unlock(struct coord *coord,
                                      struct queue_item *item,
                                      const struct cmd_call *call);
bool queue_precedence_claim_extra(const struct queue_item *item);

/* Count a queue's last item, whose precedence is set. */
static inline void
queue_precedence_count(struct coord *coord, struct queue_item *item)
{
    struct client_queue *queue = item->queue;

    queue->by_precedence[item->precedence]++;
    queue->precedences |= (uint8_t)(1 << item->precedence);
    if (item->is_extra) {
        queue->extras++;
        return;
    }
    queue->admitted++;
    admission_enter(&coord->admission, 1);
}

/* Classify and count a queue's last item, whose keys are linked. */
static inline void
queue_precedence_enter(struct coord *coord, struct queue_item *item,
                       const struct cmd_call *call)
{
    const struct client_queue *queue = item->queue;
    enum precedence precedence =
        precedence_of(call->spec, call->args, call->arg_count);
    uint8_t follows = precedence_follows(precedence);

    if (precedence == PRECEDENCE_EXEC &&
        queue_precedence_is_release(coord, call))
        precedence = PRECEDENCE_UNLOCK;
    item->precedence = (uint8_t)precedence;
    if (UNLIKELY(queue->precedences >= 1 << PRECEDENCE_UNLOCK))
        queue_precedence_note_rewrites(item, call);
    if (precedence == PRECEDENCE_LOCK) queue_precedence_note_lock(coord, item);
    if (precedence == PRECEDENCE_UNLOCK)
        follows = queue_precedence_place_unlock(coord, item, call);
    /* One group costs few waves even in full order. */
    if (precedence >= PRECEDENCE_EXEC && precedence <= PRECEDENCE_PUSH &&
        queue->by_precedence[precedence] == 0)
        follows = PRECEDENCE_ALL;
    if ((follows & queue->precedences) &&
        coord->env->limits.pipeline_order != ORDER_NONE) {
        item->follows = follows;
        item->is_extra = queue_precedence_claim_extra(item);
    }
    queue_precedence_count(coord, item);
}

/* All but one of the commands that share an item are answered. */
static inline void
queue_precedence_leave_shared(struct coord *coord,
                              const struct queue_item *item, uint32_t count)
{
    item->queue->by_precedence[item->precedence] -= (uint16_t)count;
    item->queue->released += count;
    coord_admission_leave(coord, count);
}

/* The item is answered. */
static inline void
queue_precedence_leave(struct coord *coord, const struct queue_item *item)
{
    struct client_queue *queue = item->queue;

    if (queue->unlocks[0] == item) queue->unlocks[0] = NULL;
    if (queue->unlocks[1] == item) queue->unlocks[1] = NULL;
    if (--queue->by_precedence[item->precedence] == 0)
        queue->precedences &= (uint8_t) ~(1 << item->precedence);
    if (item->is_extra) {
        queue->extras--;
        admission_enter(&coord->admission, 1); /* it still earns its window */
    } else {
        queue->released++;
        if (item->has_waited) queue->stragglers--;
    }
    coord_admission_leave(coord, 1);
}

#endif
