#include "redis/command/outbox.h"

#include "base/err.h"
#include "redis/pubsub/hub.h"
#include "redis/pubsub/item.h"

bool
outbox_add(struct cmd_call *call, const struct item *item)
{
    call->client->flags |= CLIENT_HAS_OUTBOX;
    return (call->env->outbox.used < ITEM_BYTES_MAX ||
            item->type == ITEM_FLUSH) &&
           item_put(&call->env->outbox, item);
}

void
outbox_take(struct cmd_env *env, size_t mark, struct buf *out)
{
    struct bytes added = buf_rest(&env->outbox, mark);

    if (added.size > 0 && buf_reserve(out, added.size) == ERR_OK)
        buf_must_add(out, added.data, added.size);
    outbox_discard(env, mark);
}

void
outbox_restore(struct cmd_env *env, struct bytes taken)
{
    if (taken.size > 0 && buf_reserve(&env->outbox, taken.size) == ERR_OK)
        buf_must_add(&env->outbox, taken.data, taken.size);
}

void
outbox_send_locked(struct cmd_call *call)
{
    const struct hub_route route = {.types = ITEM_BIT(ITEM_MESSAGE) |
                                             ITEM_BIT(ITEM_EVENT)};
    struct cmd_env *env = call->env;

    if (env->outbox.used == 0 || env->router != NULL ||
        env->shared->host == NULL || call->is_in_exec ||
        call->result != CMD_DONE || (call->client->flags & CLIENT_PROXY))
        return;
    if (hub_send(env->shared->hub, buf_bytes(&env->outbox), route).is_congested)
        env->shared->host->throttle(call);
    item_filter(&env->outbox, 0, ~route.types);
}
