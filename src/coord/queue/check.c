#include "coord/queue/check.h"

#include "coord/queue/batch.h"

/* Return true if the item's new batch has, or comes after, an earlier item. */
static bool
is_chained(const struct queue_item *item, const struct queue_item *earlier)
{
    uint64_t sequence = batch_request_of(earlier, item->kind.set).sequence;

    return sequence != 0 && (earlier->batch == item->batch ||
                             sequence <= item->batch->number.after);
}

void
queue_check_precedence(const struct queue_item *item)
{
    for (uint32_t i = 0; i < item->key_count; i++) {
        const struct queue_key *key =
            queue_key_neighbour(&item->keys[i], false);

        if (key == NULL) continue;
        ASSERT_RULE(3, item->has_passed
                           ? !item->is_write && !key->item->is_write
                           : is_chained(item, key->item));
    }
    for (const struct queue_item *other = item->queue->open;
         item->follows != 0 && other != item; other = other->next) {
        if (other->state == QUEUE_ANSWERED ||
            !(item->follows >> other->precedence & 1))
            continue;
        ASSERT_RULE(8, (item->rides && is_chained(item, other)) ||
                           (other->key_count > 0 &&
                            other->keys->slot == item->keys->slot));
    }
}

void
queue_check_chained(const struct queue_item *item,
                    const struct queue_item *previous)
{
    if (item->queue->has_loose) return;
    if (previous == NULL) {
        ASSERT_RULE(3, item == item->queue->open);
        return;
    }
    ASSERT_RULE(3, queue_item_next_open(previous) == item);
    ASSERT_RULE(3, item->has_passed ? !item->is_write && !previous->is_write
                                    : is_chained(item, previous));
}

void
queue_check_turn(const struct client_queue *queue)
{
    for (const struct queue_item *item = queue->open; item; item = item->next) {
        int carriers = (item->batch != NULL) + (item->op != NULL) +
                       queue_item_is_at_holder(item) + item->is_windowed +
                       (item->series != NULL);

        if (item->state == QUEUE_SENT) ASSERT_RULE(5, carriers == 1);
        if (item->state == QUEUE_WAITING)
            ASSERT_RULE(5, carriers == 0 &&
                               item->serial >= queue->waiting->serial);
    }
}

void
queue_check_returned(const struct op *op)
{
    /* A committed reply is the primary's word that nothing has run. */
    ASSERT_RULE(4, !op->is_write || !op_has(op, OP_HAS_RUN) ||
                       op->set.has_committed);
}
