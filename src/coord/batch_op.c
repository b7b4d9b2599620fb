#include "coord/batch_op.h"

#include "coord/pipeline.h"
#include "coord/scatter/scatter_gather.h"
#include "coord/scatter/wait_track.h"
#include "resp/quorum_error.h"

#include <string.h>

enum { ERROR_BYTES_MAX = 1024, ITEM_REPLY_MAX = 1 << 20 };

void
batch_op_open(const struct op *op, struct batch_end *end)
{
    struct bytes reply = buf_bytes(&op->reply);

    ASSERT(batch_sequence(op->batch) == 0);
    for (uint32_t i = 0; i < op->batch->count; i++) {
        PREFETCH_WRITE(&op->batch->members[i].op->step);
        PREFETCH_WRITE(&op->batch->members[i].op->open_items);
        PREFETCH_WRITE(&op->batch->members[i].op->reply);
    }
    end->op = op;
    end->span = 0;
    if (!op->is_write && reply.size >= sizeof(end->span)) {
        reply.size -= sizeof(end->span);
        end->span =
            (uint32_t)bytes_little(reply.data + reply.size, sizeof(end->span));
    }
    end->has_results =
        cmd_batch_read_results(reply, op->batch->command_count, end->results);
}

struct outcome
batch_op_prepare(struct coord *coord, const struct batch_end *end, uint32_t at)
{
    const struct batch_member *member = &end->op->batch->members[at];
    uint32_t bytes = end->has_results ? end->results[member->command].bytes : 0;
    struct op *op = member->op;

    if (batch_member_is_part(member)) {
        PREFETCH_WRITE(&op->parts->part[member->item].reply);
        if (UNLIKELY(bytes == 0))
            scatter_gather_expand(coord, end->op->batch, at);
    }
    if (!op->is_pipeline) return outcome_none();
    if (LIKELY(bytes > 0 && bytes <= ITEM_REPLY_MAX)) {
        PREFETCH_WRITE(&pipeline_items(op)[member->item]);
        if (op->reply.used + bytes <= op->reply.room) {
            PREFETCH_WRITE(op->reply.data + op->reply.used);
            PREFETCH_WRITE(op->reply.data + op->reply.used + bytes / 2);
            PREFETCH_WRITE(op->reply.data + op->reply.used + bytes);
        }
        return outcome_none();
    }
    pipeline_expand(coord, op);
    return outcome_of(op, OUTCOME_DONE);
}

/* Its timeout counts from now, unless the batch has used up a whole one. */
static struct outcome
start_again(const struct coord *coord, const struct op *op, struct op *member)
{
    if (coord_now(coord) < op->asker.deadline_ms)
        member->set.delayed_ms = coord_now(coord);
    return outcome_wait(member, 0);
}

static bool
is_short_error(struct bytes reply)
{
    return reply.size > 2 && reply.size < ERROR_BYTES_MAX &&
           reply.data[0] == '-' &&
           memchr(reply.data, '\n', reply.size) == reply.data + reply.size - 1;
}

/* A logged read cannot run again, since later writes may have taken effect. */
static struct outcome
take_failure(struct coord *coord, const struct op *op, struct op *member)
{
    struct bytes error = buf_bytes(&op->reply);

    if (error.size == 0 || !op->is_write ||
        reply_is_error_of(error, "NOQUORUM ")) {
        if (error.size > 0 || op_has(op, OP_CROSS) ||
            op_has(member, OP_WAS_RETURNED))
            op_mark(member, OP_HAS_TRIED);
        op_mark(member, OP_WAS_RETURNED);
        return start_again(coord, op, member);
    }
    if (member->is_write && is_short_error(error) &&
        !reply_is_quorum_error(error)) {
        op_set_reply(member, error);
        return outcome_of(member, OUTCOME_DONE);
    }
    op_mark(member, OP_HAS_RUN);
    return op_fail(coord, member);
}

struct outcome
batch_op_take(struct coord *coord, const struct batch_end *end, uint32_t at)
{
    const struct op *op = end->op;
    const struct set_batch *batch = op->batch;
    const struct cmd_batch_result *result =
        &end->results[batch->members[at].command];
    struct op *member = batch->members[at].op;

    if (member->is_pipeline)
        return pipeline_put_reply(
                   &batch->members[at],
                   bytes_of(op->reply.data + result->at, result->bytes))
                   ? outcome_of(member, OUTCOME_DONE)
                   : outcome_none();
    if (batch_member_is_part(&batch->members[at]))
        return scatter_gather_collect(
            member, batch->members[at].item,
            bytes_of(op->reply.data + result->at, result->bytes),
            result->spent);
    ASSERT(member->step == STEP_BATCHED && member->batch == batch);
    op_leave_batch(coord, member);
    if (UNLIKELY(!end->has_results)) return take_failure(coord, op, member);
    if (UNLIKELY(result->bytes == 0)) {
        if (result->spent != CMD_BATCH_LATER) op_mark(member, OP_HAS_TRIED);
        return start_again(coord, op, member);
    }
    buf_must_add(&member->reply, op->reply.data + result->at, result->bytes);
    member->set.delayed_ms = coord_now(coord); /* a read may be too early */
    member->spent = result->spent;
    member->order.shown = op->order.shown;
    member->order.span = end->span;
    member->order.batch = batch->serial;
    if (member->is_write) wait_track_note(member);
    return outcome_of(member, OUTCOME_DONE);
}
