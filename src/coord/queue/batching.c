#include "coord/queue/batching.h"

#include "bus/wire.h"
#include "config/events.h"
#include "coord/dispatch.h"
#include "coord/one_set/waiting.h"
#include "coord/proxy.h"
#include "coord/queue/batch.h"
#include "coord/queue/client_order.h"
#include "coord/reads/send.h"
#include "redis/command/notify.h"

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
static inline bool
is_same_client(const struct queue_item *item, const struct queue_item *previous)
{
    return item->queue == (previous != NULL ? previous->queue : NULL);
}

static inline uint8_t *
add_command(struct op *op, struct queue_item *item, uint8_t *index)
{
    struct set_batch *batch = op->batch;
    struct bytes request = queue_item_request(item);
    uint8_t *pair = &index[1 + 2 * batch->command_count];

    pair[0] = (uint8_t)item->arg_count;
    pair[1] = 0;
    if (item->early.reply_at != 0) {
        if (item->is_alone) pair[0] = (uint8_t)(1 + item->key_count);
        pair[1] = CMD_BATCH_EARLY | (item->is_alone ? CMD_BATCH_CHECK_ONLY : 0);
        op->arg_count++;
    }
    item->command = (uint8_t)batch->command_count++;
    op->arg_count += pair[0];
    buf_must_add(&op->args, request.data, request.size);
    return pair;
}

static void
put_logged(struct op *op, uint8_t *index)
{
    for (struct queue_item *item = op->batch->first, *previous = NULL;
         item != NULL; previous = item, item = item->next_member) {
        uint8_t *pair = add_command(op, item, index);

        if (item->class < index[0]) index[0] = item->class;
        if (!op->batch->has_riders) continue;
        if (!is_same_client(item, previous)) {
            pair[1] |= CMD_BATCH_NEW_CLIENT;
        } else if (item->rides) {
            pair[1] |= CMD_BATCH_DEPENDS;
        }
    }
}

/* Equal reads run once, unless each miss has to send an event, or a read would
 * move ahead of the one before it in its chain. */
static void
put_reads(const struct coord *coord, struct op *op, uint8_t *index)
{
    bool may_share = !(notify_listening(coord->env) & EVENTS_MISS);
    const struct queue_item *latest[TWINS] = {0};

    for (struct queue_item *item = op->batch->first, *previous = NULL;
         item != NULL; previous = item, item = item->next_member) {
        const struct queue_item *twin =
            may_share ? twin_of(latest, item) : NULL;
        bool follows =
            item->rides && previous != NULL && previous->queue == item->queue;
        uint8_t *pair;

        if (twin != NULL && !(follows && twin->command < previous->command)) {
            item->command = twin->command;
            pair = &index[1 + 2 * item->command];
            pair[1] = pair[1] == CMD_BATCH_READ_DEPENDS ? 1 : pair[1] + 1;
            continue;
        }
        pair = add_command(op, item, index);
        if (follows && previous->command + 1 == item->command)
            pair[1] = CMD_BATCH_READ_DEPENDS;
    }
}

static void
put_commands(const struct coord *coord, struct op *op,
             const struct set_batch *batch)
{
    uint8_t index[1 + 2 * CMD_BATCH_MAX + sizeof(batch->proof_ms)];
    size_t size;

    index[0] = WRITE_OVERWRITE;
    op->arg_count = 2;
    if (batch->kind.is_logged) {
        put_logged(op, index);
    } else {
        put_reads(coord, op, index);
    }
    index[0] |= CMD_BATCH_DIVISIBLE;
    size = 1 + 2 * (size_t)batch->command_count;
    if (batch->proof_ms != 0) {
        index[0] |= CMD_BATCH_PROVES;
        bytes_put_little((char *)index + size, (uint64_t)batch->proof_ms, 8);
        size += 8;
    }
    wire_put_bytes(&op->args, bytes_of(index, size));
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
           (batch->count == 1 && batch->proof_ms == 0 &&
            item->is_write == batch->kind.is_logged &&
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
