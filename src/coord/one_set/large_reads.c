#include "coord/one_set/large_reads.h"

#include "coord/op.h"
#include "coord/state.h"
#include "redis/command/buffer_budget.h"
#include "redis/command/txn/packed.h"
#include "storage/store/eviction/overhead.h"
#include "storage/store/large_values.h"

enum {
    UNSENT_MAX = 1 << 20,
    OVERDUE_MS = 250, /* a set in trouble must not hold up the others */
    RESERVED_MS = 2,  /* two retries of WAIT_REPLY_SPACE */
};

struct large_reply {
    uint64_t op_id;
    int64_t made_ms;
    size_t expected; /* from another node */
};

void
large_reads_note(struct coord *coord, const struct op *op)
{
    struct large_reply reply = {op->id, coord_now(coord), 0};

    if (op->step == STEP_FORWARDED && op->asker.client != NULL)
        reply.expected = op->asker.client->op_largest;
    if (LIKELY(max_u64(op->reply.used, reply.expected) < BUFFER_BUDGET_FROM))
        return;
    store_note_transfer(coord->store, 0);
    buf_must_add(&coord->ordered.large_reads.replies, &reply, sizeof(reply));
}

/* Drop the replies that have left, or that wait only for their client. Expected
 * ones must not hold up a peer, which may be the one that owes them. */
static uint64_t
count_replies(struct coord *coord, struct buf *list, bool is_for_peer)
{
    struct large_reply *replies = (void *)list->data;
    uint64_t bytes = 0;
    size_t kept = 0;

    for (size_t i = 0; i < list->used / sizeof(*replies); i++) {
        const struct op *op = op_find(coord, replies[i].op_id);

        if (op == NULL || coord_now(coord) - replies[i].made_ms >
                              (op->step == STEP_DONE ? 0 : OVERDUE_MS))
            continue;
        bytes += max_u64(op->reply.used, is_for_peer ? 0 : replies[i].expected);
        replies[kept++] = replies[i];
    }
    list->used = kept * sizeof(*replies);
    return bytes;
}

static bool
reaches(const struct coord *coord, const struct cmd_call *call, size_t least,
        bool any_type, size_t if_locked)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    size_t bytes = 0;

    /* A packed MULTI is internal, but returns values to a client. */
    if ((call->spec->flags & (CMD_HEAD | CMD_INTERNAL)) &&
        call->spec->run != packed_run)
        return false;
    for (uint32_t i = 0; i < count && bytes < least; i++)
        bytes += large_values_peek(coord->store, &keys[i], any_type, if_locked);
    return bytes >= least;
}

bool
large_reads_reach(const struct coord *coord, const struct cmd_call *call,
                  size_t least)
{
    return reaches(coord, call, least, false, 0);
}

/* A slot is locked just when another worker copies its large value. If such a
 * read passed, two workers would let each other run all their waiting reads. */
static bool
may_be_large(const struct coord *coord, const struct op *op,
             const struct cmd_call *call)
{
    return op->was_dropped ||
           reaches(coord, call, BUFFER_BUDGET_FROM, true, BUFFER_BUDGET_FROM);
}

static bool
is_budget_tight(const struct coord *coord, const struct op *op)
{
    return UNLIKELY(coord->env->limits.is_tight) && op->asker.client != NULL;
}

static bool
is_client_full(const struct coord *coord, const struct op *op)
{
    return is_budget_tight(coord, op) &&
           buffer_budget_is_unread(op->asker.client);
}

/* After false, the client is in line for the clients' budget. */
static bool
has_turn(const struct coord *coord, const struct op *op)
{
    return coord->env->shared->host->admits_reply(coord->env, op->asker.client);
}

bool
large_reads_must_drop(const struct coord *coord, struct op *op, size_t bytes)
{
    struct client *client = op->asker.client;

    if (bytes < BUFFER_BUDGET_FROM || !is_budget_tight(coord, op)) return false;
    /* A fetch can outlast its turn, so a second one is always kept. */
    if (op->step == STEP_FORWARDED && op->was_dropped) return false;
    if (!is_client_full(coord, op) && has_turn(coord, op)) return false;
    client->op_largest = max_u64(client->op_largest, bytes);
    op->was_dropped = true;
    return true;
}

bool
large_reads_must_wait(struct coord *coord, struct op *op,
                      const struct cmd_call *call)
{
    struct large_reads *reads = &coord->ordered.large_reads;
    bool is_asker_full = op->asker.link != NULL
                             ? link_unsent(op->asker.link) > UNSENT_MAX
                             : is_client_full(coord, op);
    bool is_spent =
        reads->replies.used > 0 &&
        count_replies(coord, &reads->replies, op->asker.link != NULL) >=
            buffer_budget_bytes(coord->env);
    bool is_behind = coord_now(coord) < reads->reserved_until_ms &&
                     op->serial > reads->reserved_serial;

    if (op->serial == reads->reserved_serial) reads->reserved_until_ms = 0;
    if (!is_asker_full && is_budget_tight(coord, op) &&
        op->asker.client->op_largest >= BUFFER_BUDGET_FROM &&
        may_be_large(coord, op, call) && !has_turn(coord, op))
        return true;
    if (LIKELY(!is_asker_full && !is_spent && !is_behind) ||
        !may_be_large(coord, op, call))
        return false;
    if (!is_asker_full && !is_behind) {
        reads->reserved_serial = op->serial;
        reads->reserved_until_ms = coord_now(coord) + RESERVED_MS;
    }
    return true;
}
