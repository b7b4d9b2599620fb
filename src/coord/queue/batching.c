#include "coord/queue/batching.h"

#include "bus/wire.h"
#include "command/notify.h"
#include "config/events.h"
#include "coord/dispatch.h"
#include "coord/one_set/waiting.h"
#include "coord/proxy.h"
#include "coord/queue/batch.h"
#include "coord/queue/client_order.h"
#include "coord/reads/send.h"

enum { TWINS = 64, READS_BYTES = 2048 };

/* Return the latest read in the item's slot if the two can share a reply. */
static inline const struct queue_item *
twin_of(const struct queue_item **latest, const struct queue_item *item)
{
    uint32_t slot = item->keys->slot;
    const struct queue_item *twin = latest[slot % TWINS];

    if (item->spec->key_shape != CMD_KEYS_ONE)
        memset(latest, 0, TWINS * sizeof(void *));
    latest[slot % TWINS] = item;
    return twin != NULL && twin->keys->slot == slot &&
                   item->spec->is_repeatable &&
                   bytes_equal(buf_bytes(&twin->data), buf_bytes(&item->data))
               ? twin
               : NULL;
}

/* The items of one queue are adjacent in a batch. */
static uint8_t
order_of(const struct queue_item *item, const struct client_queue **previous)
{
    if (item->queue == *previous) return item->rides ? CMD_BATCH_DEPENDS : 0;
    *previous = item->queue;
    return CMD_BATCH_NEW_CLIENT;
}

/* Equal reads run once, unless each miss has to send an event. */
static void
put_commands(const struct coord *coord, struct op *op, struct set_batch *batch)
{
    bool may_share = !batch->kind.is_logged && batch->is_divisible &&
                     !(notify_listening(coord->env) & EVENTS_MISS);
    uint32_t step = 1 + batch->is_divisible, count = 0;
    uint8_t index[1 + 2 * CMD_BATCH_MAX], class = WRITE_OVERWRITE;
    const struct queue_item *latest[TWINS], *twin;
    const struct client_queue *queue = NULL;

    if (may_share) memset(latest, 0, sizeof(latest));
    op->arg_count = 2;
    for (struct queue_item *item = batch->first; item != NULL;
         item = item->next_member) {
        if (may_share && (twin = twin_of(latest, item)) != NULL) {
            item->command = twin->command;
            index[2 + step * item->command]++;
            continue;
        }
        index[1 + step * count] = (uint8_t)item->arg_count;
        index[2 + step * count] =
            batch->has_riders ? order_of(item, &queue) : 0;
        item->command = (uint8_t)count++;
        if (item->class < class) class = item->class;
        op->arg_count += item->arg_count;
        buf_must_add(&op->args, item->data.data, item->data.used);
    }
    batch->command_count = count;
    index[0] = class | (batch->is_divisible ? CMD_BATCH_DIVISIBLE : 0);
    wire_put_bytes(&op->args, bytes_of(index, 1 + step * count));
}

static struct op *
new_batch_op(struct coord *coord, struct set_batch *batch)
{
    struct bytes name = cmd_batch_name(batch->kind.is_logged);
    struct op *op = op_for_batch(coord, cmd_find(&name, 1), &batch->kind);

    batch->op = op;
    op->batch = batch;
    buf_must_reserve(&op->args, batch->kind.is_logged
                                    ? batch->bytes + 2 * batch->count + 16
                                    : READS_BYTES);
    wire_put_bytes(&op->args, name);
    put_commands(coord, op, batch);
    return op;
}

/* A bare command may wait for a lock, so a pipeline prefers a batch of one. */
static bool
is_bare(const struct set_batch *batch)
{
    const struct queue_item *item = batch->first;

    return batch->room == 1 ||
           (batch->count == 1 && item->is_write == batch->kind.is_logged &&
            (item->queue == NULL || item->queue->first == item->queue->last));
}

/* Commands that fail one after another do not each get a timeout for ever. */
static bool
has_waited_in_vain(const struct coord *coord, const struct op *op)
{
    return op->asker.item != NULL && op->asker.item->queue->has_failed &&
           op_age_ms(coord, op) > WAITING_TIMEOUTS_MAX * coord->timeout_ms;
}

static void
send_batch(struct coord *coord, struct set_batch *batch)
{
    struct op *op = is_bare(batch) ? op_for_item(coord, batch->first)
                                   : new_batch_op(coord, batch);

    ASSERT(batch->count > 0);
    op_take_number(op, batch->kind.set, &batch->number);
    if (op->batch == NULL) mem_free(batch);
    dispatch(coord, has_waited_in_vain(coord, op)
                        ? outcome_of(op, OUTCOME_FAILED)
                        : proxy_run_op(coord, op));
}

void
batching_submit(struct coord *coord)
{
    struct set_batch **at = &coord->ordered.unsent, *batch, *kept = NULL;

    client_order_turn(coord);
    /* Commands over several sets go first, so their parts join the others. */
    while ((batch = *at) != NULL) {
        if (batch->kind.set != 0) {
            kept = batch;
            at = &batch->next;
            continue;
        }
        *at = batch->next;
        if (*at == NULL) coord->ordered.last_unsent = kept;
        send_batch(coord, batch);
    }
    read_send_all(coord); /* a read in a batch may have passed one of these */
    for (batch = batch_close_all(coord); batch != NULL; batch = kept) {
        kept = batch->next;
        send_batch(coord, batch);
    }
}
