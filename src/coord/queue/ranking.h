/*
 * ranking.h - give each item its rank (command/rank.h), and count a queue's
 * items by rank.
 *
 * Items of different ranks leave in different waves, so they do not load the
 * ring at the same time. For each item that admission.h counts, a queue may
 * therefore have an extra one of each other rank, if that has to follow some.
 * A chain (chain.h) uses ranks only for that.
 */
#ifndef COORD_QUEUE_RANKING_H
#define COORD_QUEUE_RANKING_H

#include "coord/state.h"

/* The slow paths of ranking_enter(). */
void ranking_note_rewrites(struct queue_item *item,
                           const struct cmd_call *call);
bool ranking_is_release(const struct coord *coord, const struct cmd_call *exec);
void ranking_note_lock(struct coord *coord, const struct queue_item *item);
/* Settle the rank of a deletion or script, and return those that it follows. */
uint8_t ranking_place_unlock(struct coord *coord, struct queue_item *item,
                             const struct cmd_call *call);
bool ranking_claim_extra(const struct queue_item *item);

/* Count a queue's last item, whose rank is set. */
static inline void
ranking_count(struct coord *coord, struct queue_item *item)
{
    struct client_queue *queue = item->queue;

    queue->ranked[item->rank]++;
    queue->ranks |= (uint8_t)(1 << item->rank);
    if (item->is_extra) {
        queue->extras++;
        return;
    }
    queue->admitted++;
    admission_enter(&coord->admission, 1);
}

/* Rank and count a queue's last item, whose keys are linked. */
static inline void
ranking_enter(struct coord *coord, struct queue_item *item,
              const struct cmd_call *call)
{
    const struct client_queue *queue = item->queue;
    enum rank rank = rank_of(call->spec, call->args, call->arg_count);
    uint8_t follows = rank_follows(rank);

    if (rank == RANK_EXEC && ranking_is_release(coord, call))
        rank = RANK_UNLOCK;
    item->rank = (uint8_t)rank;
    if (UNLIKELY(queue->ranks >= 1 << RANK_UNLOCK))
        ranking_note_rewrites(item, call);
    if (rank == RANK_LOCK) ranking_note_lock(coord, item);
    if (rank == RANK_UNLOCK) follows = ranking_place_unlock(coord, item, call);
    /* One group costs few waves even in full order. */
    if (rank >= RANK_EXEC && rank <= RANK_PUSH && queue->ranked[rank] == 0)
        follows = RANK_ALL;
    if ((follows & queue->ranks) &&
        coord->env->limits.pipeline_order != ORDER_NONE) {
        item->follows = follows;
        item->is_extra = ranking_claim_extra(item);
    }
    ranking_count(coord, item);
}

/* All but one of the commands that share an item are answered. */
static inline void
ranking_leave_shared(struct coord *coord, const struct queue_item *item,
                     uint32_t count)
{
    item->queue->ranked[item->rank] -= (uint16_t)count;
    item->queue->released += count;
    coord_admission_leave(coord, count);
}

/* The item is answered. */
static inline void
ranking_leave(struct coord *coord, const struct queue_item *item)
{
    struct client_queue *queue = item->queue;

    if (queue->unlocks[0] == item) queue->unlocks[0] = NULL;
    if (queue->unlocks[1] == item) queue->unlocks[1] = NULL;
    if (--queue->ranked[item->rank] == 0)
        queue->ranks &= (uint8_t) ~(1 << item->rank);
    if (item->is_extra) {
        queue->extras--;
        admission_enter(&coord->admission, 1); /* it still earns its window */
    } else {
        queue->released++;
        if (item->was_held) queue->stragglers--;
    }
    coord_admission_leave(coord, 1);
}

#endif
