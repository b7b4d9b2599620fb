#include "coord/pipeline.h"

#include "coord/client_slots.h"
#include "coord/one_set/batch.h"
#include "coord/quorum.h"
#include "coord/scatter/wait_track.h"
#include "replication/host/sets.h"

enum { REPLY_BYTES_RESERVED = 16 * 1024, WARM_BYTES = 2048 };

/* Order the request after the client's latest open command on the slot. Return
 * false if that needs one_set/client_order.h. */
static bool
follow_earlier(struct batch_request *request, uint32_t slot)
{
    for (const struct op *op = request->client->last_op; op != NULL;
         op = op->previous) {
        const struct set_batch *batch = NULL;

        if (op->step == STEP_DONE) continue;
        if (!op->is_pipeline) {
            if (!op_has_fixed_slots(op) || op_has_slot(op, slot)) return false;
            continue;
        }
        for (uint32_t i = op->command_count; batch == NULL && i-- > 0;) {
            const struct pipeline_item *item = &pipeline_items(op)[i];

            if (item->slot == slot && !item->has_reply) batch = item->batch;
        }
        if (batch == NULL) continue;
        request->after = client_order_after(batch, request->set);
        if (request->after.sequence == 0) request->only = batch;
        break;
    }
    return true;
}

static bool
may_be_item(const struct coord *coord, const struct cmd_call *call)
{
    const uint32_t flags =
        CLIENT_PIPELINED | CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP;
    const struct client *client = call->client;
    uint32_t era = coord->env->shared->move_era;

    return (client->flags & flags) == CLIENT_PIPELINED &&
           call->spec->batch_level != 0 && call->spec->key_first == 1 &&
           (call->spec->key_shape == CMD_KEYS_ONE || call->key_count == 1) &&
           !coord_is_alone(coord) && ring_view_map(coord->view) != NULL &&
           !(era & 1) && (client->ops == NULL || client->ops->move_era == era);
}

/* Commands of a later turn must not delay the replies of earlier ones. */
static struct op *
pipeline_for(struct coord *coord, struct cmd_call *call)
{
    struct op *op = call->client->last_op;

    if (op != NULL && op->is_pipeline && op->step == STEP_BATCHED &&
        op->began_us == coord->env->wall_us && op->behind.used == 0 &&
        op->command_count < PIPELINE_MAX) {
        op->command_count++;
        call->client->op_count++;
        admission_enter(&coord->admission, 1);
        stat_add(&coord->stats.ops_remote);
        return op;
    }
    coord->asker = (struct asker){
        .client = call->client,
        .deadline_ms = coord_now(coord) + coord->timeout_ms,
    };
    coord->op = NULL;
    op = op_for_call(coord, call);
    op->is_pipeline = true;
    op->is_uncounted = false; /* its items are counted one by one */
    buf_must_reserve(&op->args, PIPELINE_MAX * sizeof(struct pipeline_item));
    op_set_step(coord, op, STEP_BATCHED);
    return op;
}

bool
pipeline_take(struct coord *coord, struct cmd_call *call)
{
    struct batch_request request = {.call = call, .client = call->client};
    uint32_t slot = call->key.slot;
    struct set_batch *batch;
    struct op *op;

    if (!may_be_item(coord, call)) return false;
    request.set = sets_id(coord->ordered.sets, slot);
    request.quorum = quorum_of_call(coord, call);
    if ((client_slots_add(call->client, slot) &&
         !follow_earlier(&request, slot)) ||
        (batch = batch_put(coord, &request)) == NULL) {
        /* It must wait for a read. Unread input waits more cheaply than ops. */
        if (request.only != NULL && !(call->spec->flags & CMD_WRITE) &&
            call->client->op_count > PIPELINE_MAX)
            call->client->flags |= CLIENT_BARRIER;
        return false;
    }
    op = pipeline_for(coord, call);
    batch->members[batch->count - 1].op = op;
    batch->members[batch->count - 1].item = op->command_count - 1;
    pipeline_items(op)[op->command_count - 1] = (struct pipeline_item){
        .batch = batch,
        .slot = (uint16_t)slot,
        .member = (uint8_t)(batch->count - 1),
    };
    op->open_items++;
    if (call->spec->flags & CMD_WRITE) {
        op->is_write = true;
        wait_track_note_slot(&call->client->wrote, slot);
    }
    call->is_taken = true;
    return true;
}

bool
pipeline_put_reply(const struct batch_member *member, struct bytes reply)
{
    struct op *op = member->op;
    struct pipeline_item *item = &pipeline_items(op)[member->item];

    if (op->reply.used == 0)
        buf_must_reserve(&op->reply, min_u64(reply.size * op->command_count,
                                             REPLY_BYTES_RESERVED));
    item->has_reply = true;
    item->reply.at = (uint32_t)op->reply.used;
    item->reply.size = (uint32_t)reply.size;
    buf_must_add(&op->reply, reply.data, reply.size);
    return --op->open_items == 0;
}

static struct op *
expand_item(struct coord *coord, struct op *last,
            const struct pipeline_item *item)
{
    struct batch_member *member = &item->batch->members[item->member];
    struct bytes args = batch_args_of(item->batch, member);
    struct op *op = op_insert(coord, last, cmd_at(member->spec));

    buf_must_add(&op->args, args.data, args.size);
    op->arg_count = member->arg_count;
    op->one = (struct touched){.slot = item->slot, .db = op->db};
    op->touched_count = 1;
    if (op_decode_args(coord, args, op->arg_count))
        op->one.hash = store_key(coord->store, op->db, coord->args[1]).hash;
    op->batch = item->batch;
    op_set_step(coord, op, STEP_BATCHED);
    member->op = op;
    return op;
}

/* A reply that has arrived goes behind the op before it. */
void
pipeline_expand(struct coord *coord, struct op *op)
{
    uint32_t count = op->command_count, kept = 0, dropped = 0;
    struct op *last = op;

    ASSERT(op->is_pipeline && op->open_items > 0);
    for (uint32_t i = 0; i < count; i++) {
        const struct pipeline_item *item = &pipeline_items(op)[i];

        if (!item->has_reply) {
            last = expand_item(coord, last, item);
        } else if (last == op) {
            kept++;
        } else {
            buf_must_add(&last->behind, op->reply.data + item->reply.at,
                         item->reply.size);
            dropped++;
        }
        op_weigh(last);
    }
    buf_must_add(&last->behind, op->behind.data, op->behind.used);
    op_weigh(last);
    op->behind.used = op->open_items = 0;
    op->command_count = (uint8_t)kept;
    admission_leave(&coord->admission, dropped, false);
    if (op->asker.client != NULL) op->asker.client->op_count -= dropped;
}

void
pipeline_collect(const struct op *op, struct buf *out)
{
    const struct pipeline_item *item = pipeline_items(op);
    const struct pipeline_item *end = item + op->command_count;

    buf_must_reserve(out, op->reply.used);
    /* The replies are read out of order, and have left the CPU's cache. */
    for (size_t at = 0; at < min_u64(op->reply.used, WARM_BYTES); at += 64) {
        PREFETCH(op->reply.data + at);
        PREFETCH_WRITE(out->data + out->used + at);
    }
    while (item < end) {
        size_t at = item->reply.at, size = 0;

        for (; item < end && item->reply.at == at + size; item++)
            size += item->reply.size;
        buf_must_add(out, op->reply.data + at, size);
    }
}
