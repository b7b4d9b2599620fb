#include "coord/batching.h"

#include "bus/wire.h"
#include "coord/batch_pool.h"
#include "coord/dispatch.h"
#include "coord/one_set/batch.h"
#include "coord/pipeline.h"
#include "coord/proxy.h"
#include "coord/scatter/scatter_gather.h"

static void
put_index(struct op *op)
{
    const struct set_batch *batch = op->batch;
    uint32_t step = 1 + batch->kind.is_divisible, next = 0;
    uint8_t index[1 + 2 * CMD_BATCH_MAX];

    index[0] =
        batch->class | (batch->kind.is_divisible ? CMD_BATCH_DIVISIBLE : 0);
    op->arg_count = 2;
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct batch_member *member = &batch->members[i];
        uint8_t *item = &index[1 + step * member->command];

        if (member->command < next) {
            item[1]++;
            continue;
        }
        item[0] = member->arg_count;
        item[1] = 0;
        op->arg_count += member->arg_count;
        next++;
    }
    wire_put_bytes(&op->args, bytes_of(index, 1 + step * next));
}

static struct op *
new_batch_op(struct coord *coord, struct set_batch *batch)
{
    struct bytes name = cmd_batch_name(batch->kind.is_write);
    struct cmd_call call = {.client = &coord->proxy,
                            .spec = cmd_find(&name, 1)};
    struct op *op;

    proxy_assume(coord, batch->members->op, batch->kind.db);
    coord->asker =
        (struct asker){.deadline_ms = coord_now(coord) + coord->timeout_ms};
    coord->op = NULL;
    op = batch->op = op_for_call(coord, &call);
    op_set_commands(coord, op, 0);
    op->batch = batch;
    batch_swap_args(batch);
    op->set.id = batch->kind.set;
    op->set.request = batch->number;
    put_index(op);
    return op;
}

/* Free a batch of one, and return the op of its command. */
static struct op *
unwrap(struct coord *coord, struct set_batch *batch)
{
    struct op *op = batch->members->op;

    if (op->is_pipeline) {
        pipeline_expand(coord, op);
        dispatch(coord, outcome_of(op, OUTCOME_DONE));
    } else if (batch_member_is_part(batch->members)) {
        scatter_gather_expand(coord, batch, 0);
    }
    op = batch->members->op;
    op_leave_batch(coord, op);
    op_mark(op, OP_HAS_TRIED);
    op->set.id = batch->kind.set;
    op->set.request = batch->number;
    batch_pool_give(coord, batch);
    return op;
}

void
batching_submit(struct coord *coord)
{
    struct set_batch *batch, *next;

    for (batch = batch_close_all(coord); batch != NULL; batch = next) {
        const struct op *first = batch->members->op;
        bool is_lone = batch->count == 1 && first->command_count == 1 &&
                       first->is_write == batch->kind.is_write;

        next = batch->next;
        dispatch(coord,
                 proxy_run_op(coord, is_lone ? unwrap(coord, batch)
                                             : new_batch_op(coord, batch)));
    }
}
