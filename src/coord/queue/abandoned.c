#include "coord/queue/abandoned.h"

#include "coord/one_set/waiting.h"
#include "coord/queue/batch.h"
#include "coord/queue/late_delete.h"
#include "coord/txn/cross_state.h"
#include "storage/txn/branch_format.h"

/* ---- Which commands run ---- */

static bool
survives(const struct cmd_spec *write, enum late_cause cause)
{
    /* None of these replaces a value. */
    static const char *const additions[] = {
        "lpush",  "lpushx",   "rpush",        "rpushx",
        "incr",   "incrby",   "incrbyfloat",  "decr",
        "decrby", "hincrby",  "hincrbyfloat", "zincrby",
        "expire", "expireat", "pexpire",      "pexpireat"};

    if (write->classify == write_class_delete) return true;
    for (size_t i = 0; i < ARRAY_LEN(additions); i++) {
        if (strcmp(write->name, additions[i]) == 0)
            return cause == LATE_SUSPENSION;
    }
    return false;
}

static bool
writes(const struct queue_item *item)
{
    return item->is_write || (item->op != NULL && item->op->is_write);
}

static void
drop_from(struct coord *coord, struct client_queue *queue, uint64_t serial)
{
    if (queue->first_dropped == 0) stat_add(&coord->stats.abandoned);
    if (queue->first_dropped == 0 || serial < queue->first_dropped)
        queue->first_dropped = serial;
    if (queue->client != NULL) queue->client->flags |= CLIENT_KILLED;
}

static bool
must_fail(const struct queue_item *item)
{
    const struct client_queue *queue = item->queue;

    return (queue->first_dropped != 0 &&
            item->serial >= queue->first_dropped) ||
           (queue->late.cause == LATE_NO_QUORUM && !writes(item));
}

/* Items start in any order, so the whole queue is judged at once. */
static void
mark_late(struct coord *coord, struct client_queue *queue,
          enum late_cause cause)
{
    struct client *client = queue->client;
    struct late_keys keys = {0};

    if (cause == LATE_NONE || queue->late.cause != LATE_NONE) return;
    if (client != NULL && client->late.cause == LATE_NONE)
        client->late = (struct lateness){cause, client->last_ms};
    queue->late = client != NULL ? client->late
                                 : (struct lateness){cause, coord_now(coord)};
    for (struct queue_item *item = queue->open; item; item = item->next) {
        if (item->state == QUEUE_ANSWERED || !writes(item)) continue;
        if (!survives(item->spec, queue->late.cause) ||
            !late_delete_admit(client != NULL ? &client->late_keys : &keys,
                               item)) {
            drop_from(coord, queue, item->serial);
            break;
        }
    }
    buf_deinit(&keys.written);
}

/* An old setting or user can replace a newer one, as a SET can. */
static bool
changes_state(const struct cmd_call *call)
{
    return call->spec != NULL && !(call->spec->flags & CMD_PUBSUB) &&
           ((call->spec->flags & CMD_ADMIN) || cmd_may_write(call));
}

bool
abandoned_admits(void *self, const struct cmd_call *call)
{
    struct coord *coord = self;
    struct client *client = call->client;

    ASSERT(client->late.cause != LATE_NONE);
    if (coord_is_alone(coord)) return true;
    if (client->ops != NULL) mark_late(coord, client->ops, client->late.cause);
    if (client->flags & CLIENT_KILLED) return false;
    if (!changes_state(call)) return true;
    if (survives(call->spec, client->late.cause)) {
        /* It depends on what the deletes before it spare. */
        if (client->ops != NULL && client->ops->has_late_delete &&
            !late_delete_replaces(call->spec))
            client->flags |= CLIENT_BARRIER;
        return true;
    }
    if (client->ops != NULL) {
        drop_from(coord, client->ops, client->ops->serial + 1);
    } else {
        stat_add(&coord->stats.abandoned);
    }
    return false;
}

void
abandoned_note_item(struct coord *coord, struct queue_item *item)
{
    if (!late_delete_admit(&item->queue->client->late_keys, item))
        drop_from(coord, item->queue, item->serial);
}

void
abandoned_note_answer(struct coord *coord, const struct queue_item *item)
{
    struct client_queue *queue = item->queue;

    if (queue->has_failed && writes(item))
        drop_from(coord, queue, item->serial);
    if (item->op != NULL && item->spec->classify == write_class_delete)
        late_delete_finish(
            queue->client != NULL ? &queue->client->late_keys : NULL, item);
}

/* ---- Whether a client has given up ---- */

/* The command that a queue is judged by. */
struct late_command {
    struct client_queue *queue;
    uint64_t began_us;
    uint32_t slot; /* of its first key, or any */
    bool is_write;
};

/* A lost quorum is noticed 0.4 s late. It then takes longer than an election,
 * so that one node's failure does not count. Nor does a ring that is slow. */
static bool
has_lacked_quorum(const struct coord *coord, uint32_t slot, int64_t began_ms)
{
    int64_t waited_ms;

    waiting_lock(coord);
    waited_ms = sets_waited_ms(coord->ordered.sets, slot, began_ms);
    sets_leave(coord->ordered.sets);
    return waited_ms >= ACTING_AFTER_MS;
}

/* The cheap tests come first, because the others take a system call and a lock.
 * A late read does no harm, but writes may wait behind it in its session. */
static enum late_cause
find_cause(struct coord *coord, struct late_command command)
{
    const struct coord_effects *effects = &coord->effects;
    struct client *client = command.queue->client;
    int64_t began_ms = coord_now(coord) -
                       (int64_t)(coord->env->wall_us - command.began_us) / 1000;
    bool was_suspended;

    if (!abandoned_is_old(coord, command.began_us) || coord_is_alone(coord) ||
        (!command.is_write && (client == NULL || client->query_used == 0)))
        return LATE_NONE;
    was_suspended = effects->resumed_ms(effects->self) >= began_ms;
    if (!was_suspended &&
        sets_status(coord->ordered.sets)->outage_ms < began_ms)
        return LATE_NONE;
    if (client != NULL && !effects->has_hung_up(effects->self, client))
        return LATE_NONE;
    /* Finding its peers again is part of a node's suspension. */
    if (was_suspended) return LATE_SUSPENSION;
    return has_lacked_quorum(coord, command.slot, began_ms) ? LATE_NO_QUORUM
                                                            : LATE_NONE;
}

static bool
check(struct coord *coord, struct late_command command)
{
    struct client_queue *queue = command.queue;

    if (queue->late.cause == LATE_NONE)
        mark_late(coord, queue, find_cause(coord, command));
    return queue->late.cause != LATE_NONE && !coord_is_alone(coord);
}

static bool
check_root(struct coord *coord, const struct op *op)
{
    op = op_root(op);
    return op->asker.item != NULL &&
           check(coord, (struct late_command){
                            op->asker.item->queue, op->began_us,
                            op->touched_count > 0 ? op->touched->slot : 0,
                            op->is_write});
}

bool
abandoned_check_op(struct coord *coord, const struct op *op)
{
    if (op_is_branch(op)) op = op_root(op);
    return check_root(coord, op) &&
           (must_fail(op_root(op)->asker.item) ||
            late_delete_replaces(op->spec) ||
            (op->is_write && op->own.mode != MODE_STRICT));
}

bool
abandoned_check_item(struct coord *coord, const struct queue_item *item)
{
    return item->queue != NULL
               ? check(coord,
                       (struct late_command){item->queue, item->began_us,
                                             item->keys->slot, item->is_write})
               : check_root(coord, item->parent);
}

bool
abandoned_check_batch(struct coord *coord, const struct op *op)
{
    ASSERT(op->batch != NULL);
    for (const struct queue_item *item = op->batch->first; item != NULL;
         item = item->next_member) {
        if (abandoned_check_item(coord, item)) return true;
    }
    return false;
}

/* A transaction is whole or absent, and a flush is one moment. So their parts
 * go on from the point where some set may have taken them. */
static bool
is_optional(const struct cmd_call *call, const struct op *op)
{
    const struct op *parent = op->asker.parent;

    if (parent == NULL) return true;
    if (parent->cross == NULL)
        return parent->spec->route == CMD_ROUTE_SPLIT ||
               parent->spec->route == CMD_ROUTE_READ_ALL;
    return !parent->cross->has_committed &&
           (call->spec->route != CMD_ROUTE_COMMIT ||
            branch_phase_of(call->args[1]) != PHASE_FINISH);
}

bool
abandoned_may_cancel(struct coord *coord, const struct cmd_call *call,
                     const struct op *op)
{
    return abandoned_check_op(coord, op) && is_optional(call, op);
}

struct outcome
abandoned_restart(struct coord *coord, const struct cmd_call *call,
                  struct op *op)
{
    const struct queue_item *item = op_root(op)->asker.item;

    ASSERT(item->queue->late.cause != LATE_NONE && !op_has(op, OP_HAS_RUN));
    /* A transaction can be adapted only as a whole, in its next attempt. */
    if (must_fail(item) || op_is_branch(op))
        return outcome_of(op, OUTCOME_FAILED);
    if (late_delete_replaces(op->spec) &&
        !late_delete_convert(coord, op, call, item))
        return op_error(coord, op, "ERR out of memory");
    op->own.mode = MODE_STRICT;
    return outcome_of(op, OUTCOME_RUN_AGAIN);
}
