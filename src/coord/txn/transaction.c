/*
 * The client leaves MULTI as soon as its transaction has been routed.
 */
#include "coord/txn/transaction.h"

#include "config/settings.h"
#include "coord/execute.h"
#include "coord/keyed.h"
#include "coord/op.h"
#include "coord/queue/client_order.h"
#include "coord/route.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"
#include "coord/txn/cross.h"
#include "redis/command/call_stats.h"
#include "redis/command/txn/multi.h"
#include "redis/command/txn/packed.h"

#define ABORTED "EXECABORT Transaction discarded because of: "

struct outcome
transaction_watch(struct coord *coord, struct routing *routing,
                  struct cmd_call *call)
{
    const struct bytes name = BYTES_LIT("kula.watch");
    struct parts *parts;

    /* Not left to the handler, which would first wait for leased keys. */
    if (call->client->flags & CLIENT_MULTI)
        return execute_refuse(coord, routing, call, MULTI_WATCH_TEXT);
    if (!op_keep_call(coord, routing, call))
        return op_error(coord, routing->op, "ERR out of memory");
    client_order_stop(call->client);
    parts = parts_new(JOIN_WATCH, call->client->proto);
    parts_add_command(parts, RING_NOBODY, call->client->db, &name, 1);
    parts_put_args(parts->part, call->args + 1, call->arg_count - 1);
    return op_scatter(coord, routing->op, parts);
}

/* Return false if the reply is an error. */
static bool
read_tokens(struct bytes reply, struct watch_token *tokens, uint32_t count)
{
    const size_t lead = sizeof("$9\r\n") - 1,
                 each = lead + WATCH_TOKEN_BYTES + 2;
    const char *at;
    uint32_t i;

    if (reply.size <= count * each || reply.data[0] != '*') return false;
    at = reply.data + reply.size - count * each + lead;
    for (i = 0; i < count; i++, at += each)
        tokens[i] = (struct watch_token){bytes_little(at, 8), at[8] != 0};
    return true;
}

/* If the read has failed, the keys are watched with a token that none has, so
 * that an EXEC which the client has already sent does not run. */
struct outcome
transaction_watch_read(struct coord *coord, struct op *op)
{
    struct bytes reply = buf_bytes(&op->parts->part[0].reply);
    struct cmd_call call = {
        .env = coord->env,
        .client = op->asker.client,
        .spec = op->spec,
        .arg_count = op->arg_count,
        .reply = &coord->reply,
        .store = coord->store,
    };
    struct watch_token *tokens;
    bool is_read;
    uint32_t i, watched_before;

    if (call.client == NULL ||
        !op_decode_args(coord, buf_bytes(&op->args), op->arg_count))
        return op_error(coord, op, "ERR out of memory");
    call.args = coord->args;
    tokens = mem_must_array(NULL, op->arg_count, sizeof(*tokens));
    is_read = read_tokens(reply, tokens, op->arg_count - 1);
    for (i = 0; i < op->arg_count && !is_read; i++)
        tokens[i] = (struct watch_token){.value = 1};
    coord->reply.out.used = 0;
    watched_before = call.client->watched_count;
    multi_watch_tokens(&call, tokens);
    if (!is_read && call.client->watched_count > watched_before)
        call.client->has_failed_watch = true;
    op_set_reply(op, is_read ? buf_bytes(&coord->reply.out) : reply);
    coord->reply.out.used = 0;
    mem_free(tokens);
    return outcome_of(op, OUTCOME_DONE);
}

static struct outcome
abort_exec(struct coord *coord, struct routing *routing, struct cmd_call *call,
           const char *text)
{
    multi_discard(call->client);
    return execute_refuse(coord, routing, call, text);
}

static bool
refuses_spanning(const struct coord *coord)
{
    return settings_int(coord->env->shared->settings, SETTING_EXEC_SPANNING) ==
           SPANNING_REFUSE;
}

/* Run a transaction that one node cannot run as one command. */
static struct outcome
run_spanning(struct coord *coord, struct routing *routing,
             struct cmd_call *call, struct cmd_call *packed, bool is_mixed)
{
    struct client *client = call->client;
    struct outcome outcome;

    if (!coord_is_alone(coord) && refuses_spanning(coord)) {
        return abort_exec(coord, routing, call,
                          ABORTED
                          "keys with different owners (exec-spanning refuse)");
    }
    stat_add(&coord->stats.exec_spanning);
    call->is_taken = true;
    if (!is_mixed && !(packed->spec->flags & CMD_ANY_KEYS)) {
        outcome = client_order_take(coord, routing, packed)
                      ? outcome_none()
                      : cross_run(coord, routing, packed);
        packed_leave(call);
        return outcome;
    }
    if (!op_keep_call(coord, routing, packed)) {
        outcome = op_error(coord, routing->op, "ERR out of memory");
    } else {
        op_mark(routing->op, OP_OWNS_CLIENT);
        outcome = cross_run(coord, routing, packed);
    }
    client_order_stop(client);
    multi_discard(client);
    return outcome;
}

static struct outcome
run_packed(struct coord *coord, struct routing *routing, struct cmd_call *call,
           bool is_mixed)
{
    struct cmd_call packed = *call;
    char *numbers;
    struct bytes *args = packed_make(call, &packed.arg_count, &numbers);
    struct outcome outcome;

    packed.args = args;
    packed.wire = bytes_of(NULL, 0);
    packed.spec = cmd_find(args, packed.arg_count);
    routing->asker.deadline_ms += op_extra_ms(&packed);
    if (!cmd_locate(&packed, false)) {
        outcome = abort_exec(coord, routing, call, ABORTED "out of memory");
    } else if (is_mixed ||
               (!coord_is_alone(coord) &&
                !route_has_one_set(coord, packed.keys, packed.key_count))) {
        outcome = run_spanning(coord, routing, call, &packed, is_mixed);
    } else {
        outcome = client_order_take(coord, routing, &packed)
                      ? outcome_none()
                      : keyed_run(coord, routing, &packed);
        call->is_taken = packed.is_taken;
        if (packed.is_taken && (packed.spec->flags & CMD_NESTS))
            client_order_stop(call->client);
        packed_leave(call);
    }
    mem_free(args);
    mem_free(numbers);
    return outcome;
}

struct outcome
transaction_exec(struct coord *coord, struct routing *routing,
                 struct cmd_call *call)
{
    const struct client *client = call->client;
    enum packed_kind kind;

    if (!(client->flags & CLIENT_MULTI) || (client->flags & CLIENT_DIRTY_EXEC))
        return execute_local(coord, routing, call); /* for its error */
    if (client->has_weak_read)
        return abort_exec(
            coord, routing, call,
            "NOQUORUM nothing was written; a read after WATCH had no quorum");
    kind = packed_kind(client);
    if (kind == PACKED_HERE) return execute_local(coord, routing, call);
    if (!coord_is_alone(coord)) call_stats_note(call);
    call->is_counted = false;
    return run_packed(coord, routing, call, kind == PACKED_MIXED);
}

struct outcome
transaction_run_local(struct coord *coord, struct routing *routing,
                      struct cmd_call *call)
{
    struct op *exec = routing->asker.parent;
    size_t start = call->reply->out.used;

    call->is_in_exec = true;
    /* packed_leave() has already applied SELECT */
    if (exec->asker.client != NULL && exec->cross == NULL &&
        call->spec->route != CMD_ROUTE_SELECT)
        call->client = exec->asker.client;
    (void)cmd_execute(call, false);
    if (exec->asker.client != NULL && call->client == exec->asker.client)
        op_take_over(exec, call->client);
    return execute_finish(coord, routing, call, start);
}
