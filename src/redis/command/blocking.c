/*
 * The handler's side of an attempt. Refused keys are remembered, and registered
 * only if the command blocks. Both happen under the keys' slot locks, so no
 * write can fall between the failed look and the registration.
 */
#include "redis/command/blocking.h"

#include "base/err.h"
#include "base/number.h"
#include "redis/command/attempt.h"
#include "redis/command/data/arguments.h"
#include "redis/command/supply.h"

#include <math.h>
#include <stdckdint.h>

struct refusal {
    struct store_key key;
    struct wait_condition condition;
    char after[STREAM_ID_BYTES]; /* the detail of WAIT_ENTRY */
    bool is_ready;
};

bool
cmd_block_is_retry(const struct cmd_call *call)
{
    return call->attempt != NULL && (call->attempt->flags & ATTEMPT_RETRY);
}

bool
cmd_block_is_probe(const struct cmd_call *call)
{
    return call->attempt != NULL && (call->attempt->flags & ATTEMPT_PROBE);
}

/* ---- taking turns ---- */

static struct wait_request
request_of(const struct attempt *attempt, const struct refusal *refusal)
{
    struct wait_request request = {&refusal->key, refusal->condition,
                                   attempt->id, attempt->ticket};

    if (request.condition.kind == WAIT_ENTRY)
        request.condition.detail = bytes_of(refusal->after, STREAM_ID_BYTES);
    return request;
}

/* Only a client that is not blocked yet gets WRONGTYPE. */
static bool
is_type_error(struct cmd_call *call, const struct wait_request *request)
{
    enum value_type type;

    return !cmd_block_is_retry(call) &&
           cmd_key_type(call, request->key, &type) &&
           type != supply_type(request->condition.kind);
}

/* The runs of a move or transaction on several nodes must agree, so only its
 * probe waits. Streams of one set are read in a single run. */
static bool
has_had_its_turn(const struct cmd_call *call,
                 const struct wait_request *request)
{
    return (call->attempt->flags & ATTEMPT_UNLISTED) &&
           (call->nest != NULL ||
            supply_type(request->condition.kind) != TYPE_STREAM);
}

static bool
may_use(struct cmd_call *call, struct refusal *refusal)
{
    struct waiters *waiters = call->env->shared->waiters;
    struct attempt *attempt = call->attempt;
    struct wait_request request = request_of(attempt, refusal);
    const struct object *object =
        supply_find(call->store, request.key, call->wall_ms);
    uint64_t rivals = object == NULL || has_had_its_turn(call, &request)
                          ? 0
                          : waiters_rivals(waiters, &request);

    /* With enough for everybody in the queue, nobody needs to wait its turn. A
     * periodic probe does wait, or its timing would decide the order. */
    refusal->is_ready =
        !(rivals > 0 && cmd_block_is_probe(call) && cmd_block_is_retry(call)) &&
        supply_count(call->store, object, &request.condition, rivals + 1) >
            rivals;
    if ((attempt->takes != 0 || (attempt->flags & ATTEMPT_WATCHES)) &&
        attempt->looked++ >= attempt->takes &&
        (refusal->is_ready || is_type_error(call, &request))) {
        if (!attempt->notice.is_ready && (attempt->flags & ATTEMPT_WATCHES))
            attempt->notice.ready_key = (uint8_t)attempt->looked;
        attempt->notice.is_ready = true;
        return false;
    }
    if (refusal->is_ready && !cmd_block_is_probe(call)) {
        if (attempt->ticket != 0)
            waiters_remove(waiters, request.key, attempt->id);
        return true;
    }
    if (is_type_error(call, &request)) return true;
    if (refusal->is_ready) attempt->notice.is_ready = true;
    if (buf_add(&attempt->refused, refusal, sizeof(*refusal)) != ERR_OK)
        call->reply->is_broken = true;
    return false;
}

bool
cmd_block_may_take(struct cmd_call *call, const struct store_key *key,
                   enum value_type type)
{
    enum wait_kind kind = type == TYPE_LIST ? WAIT_LIST : WAIT_SORTED_SET;

    return call->attempt == NULL ||
           may_use(call,
                   &(struct refusal){.key = *key, .condition.kind = kind});
}

bool
cmd_block_may_read(struct cmd_call *call, const struct store_key *key,
                   struct stream_id after)
{
    struct refusal refusal = {.key = *key, .condition.kind = WAIT_ENTRY};

    stream_id_encode(refusal.after, after);
    return call->attempt == NULL || may_use(call, &refusal);
}

bool
cmd_block_may_deliver(struct cmd_call *call, const struct store_key *key,
                      struct bytes group, bool claims)
{
    struct refusal refusal = {
        .key = *key, .condition = {claims ? WAIT_CLAIM : WAIT_GROUP, group}};

    return call->attempt == NULL || may_use(call, &refusal);
}

/* ---- blocking ---- */

void
cmd_block_ready_in(struct cmd_call *call, int64_t delay_ms)
{
    uint16_t delay = (uint16_t)min_u64((uint64_t)delay_ms, UINT16_MAX);
    struct notice *notice;

    if (call->attempt == NULL) return;
    notice = &call->attempt->notice;
    if (delay == 0) {
        notice->is_ready = true;
    } else if (notice->retry_ms == 0 || delay < notice->retry_ms) {
        notice->retry_ms = delay;
    }
}

void
cmd_block(struct cmd_call *call, int64_t timeout_ms)
{
    const struct cmd_shared *shared = call->env->shared;
    struct attempt *attempt = call->attempt;
    struct refusal refusal;
    size_t at;

    if (attempt == NULL) return;
    if (attempt->ticket == 0) {
        attempt->ticket =
            waiters_new_ticket(shared->waiters, call->env->wall_us);
    }
    attempt->is_blocked = true;
    attempt->notice.node = shared->host->node_number(call);
    attempt->notice.ticket = attempt->ticket;
    attempt->notice.timeout_ms = timeout_ms;
    attempt->notice.rewrites = buf_bytes(&attempt->rewrites);
    if (attempt->flags & ATTEMPT_UNLISTED) return;
    for (at = 0; at < attempt->refused.used; at += sizeof(refusal)) {
        struct wait_request request;

        memcpy(&refusal, attempt->refused.data + at, sizeof(refusal));
        request = request_of(attempt, &refusal);
        waiters_add(shared->waiters, &request, refusal.is_ready,
                    call->env->now_ms);
    }
}

void
cmd_block_rewrite(struct cmd_call *call, uint32_t at, struct bytes value)
{
    enum { HEAD_BYTES_MAX = 4 + 10 };
    struct attempt *attempt = call->attempt;

    if (attempt == NULL) return;
    if (buf_reserve(&attempt->rewrites, HEAD_BYTES_MAX + value.size) !=
        ERR_OK) {
        call->reply->is_broken = true;
        return;
    }
    wire_put_u32(&attempt->rewrites, at);
    wire_put_bytes(&attempt->rewrites, value);
}

/* ---- timeouts ---- */

bool
cmd_timeout_check(struct cmd_call *call, int64_t timeout_ms)
{
    if (timeout_ms < 0) return arguments_fail(call, "ERR timeout is negative");
    return timeout_ms <= INT64_MAX - call->wall_ms ||
           arguments_fail(call, "ERR timeout is out of range");
}

bool
cmd_timeout_arg(struct cmd_call *call, uint32_t at, int64_t *timeout_ms)
{
    long double ms;
    int64_t whole;

    if (number_parse_int(call->args[at], &whole) &&
        !ckd_mul(timeout_ms, whole, 1000))
        return cmd_timeout_check(call, *timeout_ms);
    if (!number_parse_float(call->args[at], &ms)) {
        return arguments_fail(call,
                              "ERR timeout is not a float or out of range");
    }
    if (ms > 0) ms = ceill(ms * 1000);
    *timeout_ms = ms < 0 ? -1 : ms < 0x1p63L ? (int64_t)ms : INT64_MAX;
    return cmd_timeout_check(call, *timeout_ms);
}
