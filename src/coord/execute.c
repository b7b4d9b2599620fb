#include "coord/execute.h"

#include "coord/op.h"
#include "coord/op_stats.h"
#include "coord/outcome.h"
#include "coord/replies.h"
#include "coord/state.h"
#include "redis/command/call_stats.h"
#include "redis/command/outbox.h"
#include "redis/resp/reply_limit.h"

void
execute_check_reply(const struct cmd_call *call, size_t start)
{
    struct reply *reply = call->reply;

    if (LIKELY(!reply->is_broken)) return;
    reply->is_broken = false;
    reply->out.used = start;
    reply_error(reply, reply_limit_error(call->spec->flags & CMD_WRITE));
}

/* The coordinator serves some calls itself, such as a node's share of KEYS or
 * of a flush. cmd_execute() has not timed those. */
static inline uint32_t
spent_on(const struct cmd_call *call)
{
    if (LIKELY(call->spent_ticks > 0 || call->is_counted))
        return op_stats_spent(call);
    return call_stats_units(call->env, call_stats_lap(call->env));
}

static NOINLINE bool
move_reply(struct op *op, struct buf *reply)
{
    op->reply.used = 0;
    if (!slice_move_buf(&op->reply, reply)) return false;
    op_weigh(op);
    return true;
}

void
execute_take_reply(struct op *op, const struct cmd_call *call, size_t start)
{
    execute_check_reply(call, start);
    if (LIKELY(call->reply->out.used < SLICE_MIN_BYTES) || start > 0 ||
        !move_reply(op, &call->reply->out))
        op_set_reply(op, buf_rest(&call->reply->out, start));
    op->spent += spent_on(call);
    if (call->is_counted) op->is_uncounted = false;
    if (UNLIKELY(op->reply.used >= call->env->limits.large_bytes) &&
        call->is_counted && op->asker.client != NULL)
        call_stats_note_large(call, 0, op->reply.used);
    if (UNLIKELY(outbox_mark(call->env) > 0))
        outbox_take(call->env, 0, &op->outbox);
    call->reply->out.used = start;
}

struct outcome
execute_finish(struct coord *coord, struct routing *routing,
               struct cmd_call *call, size_t start)
{
    const struct asker *asker = &routing->asker;

    /* An op takes the outbox to the asker, or behind the client's other ops. */
    if (UNLIKELY(outbox_mark(call->env) > 0) &&
        (asker->client == NULL || asker->client->ops != NULL))
        (void)op_for_call(coord, routing, call);
    if (routing->op != NULL) { /* a part always has one */
        execute_take_reply(routing->op, call, start);
        return outcome_of(routing->op, OUTCOME_DONE);
    }
    execute_check_reply(call, start);
    if (asker->client != NULL) {
        stat_add(&coord->stats.ops_local);
    } else {
        replies_send(coord, asker->link, asker->request_id, REPLY_DONE,
                     buf_rest(&call->reply->out, start), spent_on(call));
        call->reply->out.used = start;
    }
    return outcome_none();
}

struct outcome
execute_refuse(struct coord *coord, struct routing *routing,
               struct cmd_call *call, const char *text)
{
    size_t start = call->reply->out.used;

    reply_error(call->reply, text);
    return execute_finish(coord, routing, call, start);
}

void
execute_reply_branch(struct cmd_call *call, enum branch_result why)
{
    const char bytes[] = {BRANCH_TAG, (char)why};

    reply_raw(call->reply, bytes_of(bytes, sizeof(bytes)));
}

struct outcome
execute_refuse_branch(struct coord *coord, struct routing *routing,
                      struct cmd_call *call, enum branch_result why)
{
    size_t start = call->reply->out.used;

    execute_reply_branch(call, why);
    return execute_finish(coord, routing, call, start);
}

static bool
has_lost_lease(const struct cmd_call *call)
{
    uint32_t i;

    for (i = 0; i < call->key_count && call->lease_owner != 0; i++) {
        if (leases_excludes(&call->env->shared->leases, call->keys[i].slot,
                            call->lease_owner))
            return true;
    }
    /* A move may be waiting for the transaction's other sets. */
    return call->lease_owner != 0 && cmd_keys_are_moving(call->env->shared) &&
           cmd_has_leaving_key(call);
}

bool
execute_refuse_lost_lease(struct cmd_call *call)
{
    if (!has_lost_lease(call)) return false;
    execute_reply_branch(call, BRANCH_LOST);
    return true;
}

/* The call met a lease or a value on disk, or needs a transaction. */
static struct outcome
run_later(struct coord *coord, struct routing *routing, struct cmd_call *call,
          enum cmd_result why)
{
    bool has_args = op_keep_call(coord, routing, call);
    struct op *op = routing->op;

    if (!has_args) return outcome_of(op, OUTCOME_FAILED);
    op_note_slots(op, call);
    if (why == CMD_SPANNING) {
        op_mark(op, OP_CROSS);
        return outcome_of(op, OUTCOME_RUN_AGAIN);
    }
    if (has_lost_lease(call))
        return execute_refuse_branch(coord, routing, call, BRANCH_LOST);
    return outcome_wait(op, WAIT_KEY);
}

struct outcome
execute_local(struct coord *coord, struct routing *routing,
              struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    enum cmd_result result;

    call->guard = NULL;
    result = cmd_execute(call, false);
    if (result != CMD_DONE && call->spec->key_shape != CMD_KEYS_NONE)
        return run_later(coord, routing, call, result);
    return execute_finish(coord, routing, call, start);
}
