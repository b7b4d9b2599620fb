#include "coord/queue/abandoned.h"

#include "command/txn/branch_format.h"
#include "coord/one_set/waiting.h"
#include "coord/queue/batch.h"
#include "coord/txn/cross_state.h"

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
static bool
is_given_up(struct coord *coord, struct late_command command)
{
    const struct coord_effects *effects = &coord->effects;
    struct client *client = command.queue->client;
    int64_t began_ms = coord_now(coord) -
                       (int64_t)(coord->env->wall_us - command.began_us) / 1000;
    bool was_suspended;

    if (!abandoned_is_old(coord, command.began_us) || coord_is_alone(coord) ||
        (!command.is_write && (client == NULL || client->query_used == 0)))
        return false;
    was_suspended = effects->resumed_ms(effects->self) >= began_ms;
    if (!was_suspended &&
        sets_status(coord->ordered.sets)->outage_ms < began_ms)
        return false;
    return (client == NULL || effects->has_hung_up(effects->self, client)) &&
           (was_suspended || has_lacked_quorum(coord, command.slot, began_ms));
}

static bool
check(struct coord *coord, struct late_command command)
{
    struct client_queue *queue = command.queue;

    if (queue->is_abandoned) return true;
    if (!is_given_up(coord, command)) return false;
    queue->is_abandoned = true;
    if (queue->client != NULL) queue->client->flags |= CLIENT_KILLED;
    stat_add(&coord->stats.abandoned);
    return true;
}

bool
abandoned_check_op(struct coord *coord, const struct op *op)
{
    while (op->asker.parent != NULL)
        op = op->asker.parent;
    return op->asker.item != NULL &&
           check(coord, (struct late_command){
                            op->asker.item->queue, op->began_us,
                            op->touched_count > 0 ? op->touched->slot : 0,
                            op->is_write});
}

bool
abandoned_check_item(struct coord *coord, const struct queue_item *item)
{
    return item->queue != NULL
               ? check(coord,
                       (struct late_command){item->queue, item->began_us,
                                             item->keys->slot, item->is_write})
               : abandoned_check_op(coord, item->parent);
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
    if (parent->cross == NULL) return parent->spec->route == CMD_ROUTE_SPLIT;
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
