#include "coord/batch_op.h"

#include "coord/one_set/waiting.h"
#include "coord/op_stats.h"
#include "coord/queue/batch.h"
#include "coord/queue/check.h"
#include "coord/queue/client_order.h"
#include "coord/queue/client_queue.h"
#include "coord/queue/early_read.h"
#include "coord/reads/proof.h"
#include "coord/scatter/scatter_gather.h"
#include "coord/scatter/wait_track.h"
#include "coord/series/series.h"
#include "coord/waits.h"
#include "redis/resp/quorum_error.h"

#include <string.h>

enum { ERROR_BYTES_MAX = 1024 };

/* Only the walk itself then waits for memory, once for each item. */
static void
prefetch_members(const struct set_batch *batch)
{
    for (const struct queue_item *item = batch->first; item != NULL;
         item = item->next_member) {
        queue_item_prefetch(item->next_member);
        PREFETCH_WRITE(item->data.data);
        if (item->queue == NULL) continue;
        PREFETCH_WRITE(item->queue);
        PREFETCH_WRITE(&item->queue->released);
        PREFETCH_WRITE(&item->queue->is_due);
        if (item->next != NULL) PREFETCH(&item->next->state);
    }
}

static void
prefetch_clients(const struct coord *coord, const struct set_batch *batch)
{
    for (const struct queue_item *item = batch->first; item != NULL;
         item = item->next_member) {
        const struct client_queue *queue = item->queue;

        if (queue == NULL || queue->client == NULL) continue;
        queue_item_prefetch_bucket(coord, queue->salt, item->keys->slot);
        PREFETCH(&queue->client->wrote.is_more_slots);
        PREFETCH_WRITE(&queue->client->op_bytes);
    }
}

/* read_order.span follows the reply of a batch of reads. */
void
batch_op_open(const struct coord *coord, struct op *op, struct batch_end *end)
{
    struct bytes reply = buf_bytes(&op->reply);

    ASSERT(op->set.request.sequence == 0);
    prefetch_members(op->batch);
    prefetch_clients(coord, op->batch);
    end->op = op;
    if (!op->is_write && reply.size >= sizeof(op->order.span)) {
        reply.size -= sizeof(op->order.span);
        op->order.span = (uint32_t)bytes_little(reply.data + reply.size,
                                                sizeof(op->order.span));
    }
    if (op->batch->proof_ms != 0) {
        size_t size = PROOF_SET_BYTES + 8 * (size_t)op->batch->command_count;

        reply.size -= min_u64(size, reply.size);
        end->proofs = reply.size;
    }
    end->has_results =
        cmd_batch_read_results(reply, op->batch->command_count, end->results);
}

static bool
is_short_error(struct bytes reply)
{
    return reply.size > 2 && reply.size < ERROR_BYTES_MAX &&
           reply.data[0] == '-' &&
           memchr(reply.data, '\n', reply.size) == reply.data + reply.size - 1;
}

/* Return the item's error, or nothing if it starts again. A logged read cannot,
 * since later writes may have taken effect. */
static NOINLINE struct bytes
take_failure(struct coord *coord, const struct op *op, struct queue_item *item)
{
    struct bytes error = buf_bytes(&op->reply);

    if (error.size == 0 || !op->is_write ||
        reply_is_error_of(error, "NOQUORUM ")) {
        bool needs_fewer = op->is_write && !item->is_write &&
                           item->kind.quorum.r < item->kind.quorum.w;

        if (error.size > 0 && !needs_fewer &&
            coord_now(coord) >= op->asker.deadline_ms &&
            !waiting_is_disturbed(coord, op))
            return op_quorum_error(coord, item->is_write, false, 1,
                                   waits_reason_of(error));
        if (error.size > 0 || op_has(op, OP_CROSS) || item->was_returned)
            queue_item_isolate(item);
        CHECK_RULES(queue_check_returned(op));
        item->was_returned = true;
        return BYTES_LIT("");
    }
    return item->is_write && is_short_error(error) &&
                   !reply_is_quorum_error(error)
               ? error
               : op_quorum_error(coord, item->is_write, true, 1,
                                 waits_reason_of(error));
}

/* See one_set/read.h for the proofs. */
static void
end_part(struct coord *coord, const struct batch_end *end,
         struct queue_item *item)
{
    struct series_part *part =
        series_part(item->series, (uint32_t)item->serial);
    const struct cmd_batch_result *result = &end->results[item->command];
    const char *data = end->op->reply.data;
    struct bytes reply = {0};

    if (end->has_results) {
        const char *proofs = data + end->proofs;
        uint64_t set = bytes_little(proofs, 8);
        uint64_t last = bytes_little(
            proofs + PROOF_SET_BYTES + 8 * (size_t)item->command, 8);

        proof_learn(coord, set, bytes_little(proofs + 8, 8));
        part->fate = set == part->set && part->mark != 0 && last <= part->mark
                         ? SERIES_OLD
                         : SERIES_NEW;
        part->spent = result->spent;
        reply = bytes_of(data + result->at, result->bytes);
    }
    series_take(coord, item->series, part, reply);
    queue_item_free(coord, item);
}

struct outcome
batch_op_take(struct coord *coord, const struct batch_end *end)
{
    struct outcome outcome = outcome_none();
    struct op *op = end->op;
    struct queue_item *item;
    struct op_tally tally;

    while (op->batch->proof_ms != 0 && (item = op->batch->first) != NULL) {
        op->batch->first = item->next_member;
        end_part(coord, end, item);
    }
    op_stats_begin(coord, &tally);
    while (outcome.kind == OUTCOME_NONE && (item = op->batch->first) != NULL) {
        const struct cmd_batch_result *result = &end->results[item->command];
        uint32_t spent = end->has_results ? result->spent : 0;
        struct bytes reply =
            end->has_results
                ? bytes_of(op->reply.data + result->at, result->bytes)
                : take_failure(coord, op, item);

        op->batch->first = item->next_member;
        item->batch = NULL;
        if (item->early.reply_at != 0)
            reply = early_read_end(coord, item, reply, &spent);
        if (item->queue == NULL) {
            outcome = scatter_gather_end_item(coord, item, reply, spent);
        } else if (UNLIKELY(reply.size == 0)) {
            if (end->has_results)
                batch_note_skipped(coord, item, spent != CMD_BATCH_LATER);
            stat_add(&coord->stats.retries);
            client_queue_return(coord, item);
        } else if (!op->is_write &&
                   !client_order_accepts(item, &op->order, op->batch)) {
            client_queue_return(coord, item);
        } else {
            if (item->is_write) wait_track_note_item(item);
            op_stats_count_item(&tally, item, reply, spent);
            client_queue_answer(coord, item, reply);
        }
    }
    op_stats_end(&tally);
    if (op->batch->first == NULL) {
        mem_free(op->batch);
        op->batch = NULL;
    }
    return outcome;
}
