#include "coord/queue/abandoned.h"

#include "command/txn/branch_format.h"
#include "coord/queue/batch.h"
#include "coord/txn/cross_state.h"
#include "replication/host/sets.h"

/* Return true if a peer or a quorum was lost, or this process was suspended,
 * while the command waited. Otherwise the ring is merely slow. */
static bool
has_met_outage(const struct coord *coord, uint64_t began_us)
{
    int64_t began_ms =
        coord_now(coord) - (int64_t)(coord->env->wall_us - began_us) / 1000;

    return sets_status(coord->ordered.sets)->outage_ms >= began_ms ||
           coord->view->missed_ms >= began_ms ||
           coord->effects.resumed_ms(coord->effects.self) >= began_ms;
}

/* A late read does no harm, but writes may be waiting behind it in its session.
 */
static bool
check(struct coord *coord, struct client_queue *queue, uint64_t began_us,
      bool is_write)
{
    struct client *client = queue->client;

    if (queue->is_abandoned) return true;
    if (!abandoned_is_old(coord, began_us) || coord_is_alone(coord) ||
        (!is_write && (client == NULL || client->query_used == 0)) ||
        !has_met_outage(coord, began_us) ||
        (client != NULL &&
         !coord->effects.has_hung_up(coord->effects.self, client)))
        return false;
    queue->is_abandoned = true;
    if (client != NULL) client->flags |= CLIENT_KILLED;
    stat_add(&coord->stats.abandoned);
    return true;
}

bool
abandoned_check_op(struct coord *coord, const struct op *op)
{
    while (op->asker.parent != NULL)
        op = op->asker.parent;
    return op->asker.item != NULL &&
           check(coord, op->asker.item->queue, op->began_us, op->is_write);
}

bool
abandoned_check_item(struct coord *coord, const struct queue_item *item)
{
    return item->queue != NULL
               ? check(coord, item->queue, item->began_us, item->is_write)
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
