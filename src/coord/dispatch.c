/*
 * One outcome leads to at most one other, so the dispatcher is a loop. It nests
 * only to end a batch or start parts, which have few levels: EXEC, a split
 * command, its part.
 */
#include "coord/dispatch.h"

#include "bus/wire.h"
#include "coord/batch_op.h"
#include "coord/batch_pool.h"
#include "coord/client_queue.h"
#include "coord/coord_link.h"
#include "coord/one_set/client_order.h"
#include "coord/one_set/verdict.h"
#include "coord/op.h"
#include "coord/op_outbox.h"
#include "coord/op_stats.h"
#include "coord/outcome.h"
#include "coord/proxy.h"
#include "coord/replies.h"
#include "coord/scatter/scatter_gather.h"
#include "coord/state.h"
#include "coord/txn/parking.h"

/* Tell a peer what a read has seen, and return the status that says so. */
static enum reply_status
add_shown(struct op *op)
{
    uint64_t tenure = op->set.direct.tenure;

    if (tenure == 0 && op->order.shown.index == 0) return REPLY_DONE;
    if (tenure != 0) wire_put_u64(&op->reply, tenure);
    replies_add_position(&op->reply, op->order.shown);
    return (enum reply_status)(tenure != 0 ? SET_READ_DIRECT : SET_READ);
}

static NOINLINE void
finish_members(struct coord *coord, struct op *op)
{
    uint32_t count = op->batch->count;
    struct batch_end end;

    batch_op_open(op, &end);
    for (uint32_t i = 0; i < count; i++)
        dispatch(coord, batch_op_prepare(coord, &end, i));
    if (end.has_results) op_stats_count_items(coord, op, end.results);
    for (uint32_t i = 0; i < count; i++)
        dispatch(coord, batch_op_take(coord, &end, i));
    batch_swap_args(op->batch);
    batch_pool_give(coord, op->batch);
    op->batch = NULL;
}

/* Deliver the reply. Return the outcome of the op's parent, if it has one. */
static struct outcome
finish(struct coord *coord, struct op *op)
{
    struct asker *asker = &op->asker;
    enum reply_status status = (enum reply_status)verdict_finish(coord, op);
    struct outcome next = outcome_none();

    if (op_has(op, OP_HAS_RUN)) replies_check_logged(coord, op);
    op_end(coord, op);
    if (UNLIKELY(op->outbox.used > 0)) op_outbox_finish(coord, op);
    if (op->batch != NULL) finish_members(coord, op);
    if (op->is_uncounted) op_stats_count(coord, op);
    if (asker->link == NULL) client_queue_extend_next(coord, op);
    if (asker->client != NULL) {
        client_queue_note_done(coord, op);
    } else if (asker->link != NULL) {
        coord_link_of(asker->link)->owed -= op->weight;
        op->weight = 0;
        if (status == REPLY_DONE) status = add_shown(op);
        replies_send(coord, asker->link, asker->request_id, status,
                     buf_bytes(&op->reply), op->spent);
        asker->link = NULL;
    } else if (asker->parent != NULL) {
        next = scatter_gather_collect(asker->parent, asker->part,
                                      buf_bytes(&op->reply), op->spent);
        asker->parent = NULL;
    }
    op_release(coord, op);
    return next;
}

static NOINLINE struct outcome
run_again(struct coord *coord, struct op *op)
{
    if (op->step != STEP_RETRY) op_reset(coord, op);
    if (op->set.stage != STAGE_CONFIRMED) stat_add(&coord->stats.retries);
    op_renew_id(op);
    op->retry_ms = INT64_MAX;
    return proxy_run_op(coord, op);
}

static NOINLINE struct outcome
scatter(struct coord *coord, struct op *op)
{
    struct parts *parts = op->parts;

    parts->is_starting = true;
    while (scatter_gather_has_next(coord, op))
        dispatch(coord, scatter_gather_start_next(coord, op));
    parts->is_starting = false;
    return parts->left == 0 ? scatter_gather_join(coord, op) : outcome_none();
}

void
dispatch_apply(struct coord *coord, struct outcome outcome)
{
    for (;;) {
        struct op *op = outcome.op;

        switch (outcome.kind) {
        case OUTCOME_NONE: return;
        case OUTCOME_DONE:
            outcome = client_order_accepts(op) ? finish(coord, op)
                                               : outcome_wait(op, 0);
            break;
        case OUTCOME_FAILED: outcome = op_fail(coord, op); break;
        case OUTCOME_WAIT:
            outcome = parking_wait(coord, op, outcome.delay_ms);
            break;
        case OUTCOME_RUN_AGAIN: outcome = run_again(coord, op); break;
        case OUTCOME_SCATTER: outcome = scatter(coord, op); break;
        }
    }
}
