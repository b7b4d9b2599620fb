#include "coord/batch_op.h"

#include "bus/wire.h"
#include "coord/one_set/client_order.h"
#include "coord/op_stats.h"

enum { UNBATCHED_MS = 1000 }; /* since the cause of a split often lasts */
enum { ERROR_BYTES_MAX = 1024 };

static void
become(struct coord *coord, struct op *op, const struct cmd_call *call)
{
    op->spec = call->spec;
    op->arg_count = call->arg_count;
    for (uint32_t i = 0; i < call->arg_count; i++)
        wire_put_bytes(&op->args, call->args[i]);
    op_note_slots(op, call);
    op_wait(coord, op, 0);
}

struct outcome
batch_op_split(struct coord *coord, const struct cmd_call *call)
{
    struct cmd_batch_reader reader =
        cmd_batch_open(call->args, call->arg_count);
    struct op *op = coord->op;
    struct buf args = op->args; /* the call borrows from it */
    struct cmd_call one = *call;

    ASSERT(op->set.request.sequence == 0 && !op_has(op, OP_HAS_RUN));
    ASSERT(op->command_count == call->key_count);
    if (op->asker.client != NULL) {
        op->asker.client->unbatched_ms = coord_now(coord) + UNBATCHED_MS;
        client_order_note_split(op);
    }
    op->args = (struct buf){0};
    op->history &= OP_HAS_MOVED;
    op->set = (struct op_set){.delayed_ms = op->set.delayed_ms};
    op->spent = 0;
    for (uint32_t i = 0; cmd_batch_next(&reader, &one); i++) {
        if (i > 0) op = op_divide(coord, op, &one);
        one.key = call->keys[i];
        become(coord, op, &one);
    }
    buf_deinit(&args);
    return outcome_none();
}

static bool
is_short_error(struct bytes reply)
{
    return reply.size > 2 && reply.size < ERROR_BYTES_MAX &&
           reply.data[0] == '-' &&
           memchr(reply.data, '\n', reply.size) == reply.data + reply.size - 1;
}

static void
repeat_error(struct op *op, struct cmd_batch_result *results)
{
    size_t size;

    if (!is_short_error(buf_bytes(&op->reply)))
        op_set_reply(
            op, BYTES_LIT("-UNCERTAIN malformed reply from another node\r\n"));
    size = op->reply.used;
    buf_must_reserve(&op->reply, size * op->command_count);
    for (uint32_t i = 0; i < op->command_count; i++) {
        if (i > 0) buf_must_add(&op->reply, op->reply.data, size);
        results[i] = (struct cmd_batch_result){.bytes = (uint32_t)size};
    }
}

void
batch_op_finish(struct coord *coord, struct op *op)
{
    struct cmd_batch_result results[CMD_BATCH_MAX];

    if (!cmd_batch_read_results(buf_bytes(&op->reply), op->command_count,
                                results))
        repeat_error(op, results);
    op->reply.used = 0;
    for (uint32_t i = 0; i < op->command_count; i++)
        op->reply.used += results[i].bytes;
    op_stats_count_batch(coord, op, results);
    op->is_uncounted = false;
}
