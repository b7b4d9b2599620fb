#include "coord/sender.h"

#include "cluster/replication/host/sets.h"
#include "coord/queue/order_rule.h"
#include "redis/command/subscriber.h"
#include "redis/command/txn/packed.h"
#include "redis/pubsub/lanes.h"

static bool
may_publish_in_log(const struct coord *coord, struct quorum own)
{
    uint32_t sets;

    if (coord_is_alone(coord)) return false;
    sets = sets_status(coord->ordered.sets)->total;
    return (sets == 1 || (sets > 1 && cmd_has_level(coord->env->shared,
                                                    FEATURE_LEVEL_13))) &&
           (own.scope != 0 ? own.scope : coord->view->scope) != SCOPE_LOCAL &&
           lanes_carry_messages(coord->env->shared->hub);
}

/* Return true for a script or transaction with keys. */
static bool
may_leave_node(const struct cmd_call *call)
{
    if (call->client->flags & CLIENT_MULTI)
        return call->spec->route == CMD_ROUTE_EXEC &&
               !(call->client->flags & CLIENT_DIRTY_EXEC) &&
               packed_kind(call->client) != PACKED_HERE;
    return (call->spec->flags & CMD_NESTS) && call->arg_count > 2 &&
           !bytes_equal(call->args[2], BYTES_LIT("0"));
}

bool
sender_must_wait(const struct cmd_call *call)
{
    struct subscriber *sender = call->client->subscriber;
    const struct coord *coord;

    if (sender->receipt.peers == 0 || call->spec == NULL ||
        !may_leave_node(call))
        return false;
    coord = call->env->coordinator->self;
    if (!may_publish_in_log(coord, call->client->quorum) ||
        !order_rule_is_chain(coord, call->client) ||
        hub_has_arrived(call->env->shared->hub, call->env->worker,
                        &sender->receipt, HUB_WAIT_HEALTHY))
        return false;
    sender->wait = HUB_WAIT_HEALTHY;
    return true;
}

/* A chain passes the items of a set without a quorum, so only this node can
 * keep the order of their messages. */
static bool
has_loose_publisher(const struct coord *coord, const struct client_queue *queue)
{
    if (LIKELY(!queue->has_loose) ||
        sets_status(coord->ordered.sets)->total == 1)
        return false;
    for (const struct queue_item *item = queue->open; item != NULL;
         item = item->next) {
        if (item->state != QUEUE_ANSWERED && item->is_loose &&
            ((item->spec->flags & CMD_NESTS) || item->spec->run == packed_run))
            return true;
    }
    return false;
}

void
sender_choose(const struct coord *coord, struct op *op,
              struct client_queue *queue)
{
    queue->publishes_here |= !queue->is_chain ||
                             !may_publish_in_log(coord, op->own) ||
                             has_loose_publisher(coord, queue);
    op->set.publishes_in_log = !queue->publishes_here;
}
