/*
 * Only the first keys and commands of a request are examined, which bounds the
 * cost of a sample.
 */
#include "redis/command/server/stats/request_mix.h"

#include "redis/command/command.h"
#include "redis/command/txn/multi_inside.h"

enum { EXAMINED_MAX = 64 };

struct footprint {
    uint32_t keys, slot_count, slots[EXAMINED_MAX];
};

static void
add_keys(struct footprint *footprint, const struct cmd_call *call)
{
    struct key_places places;
    uint32_t count = hot_keys_find(call, &places);

    for (uint32_t i = 0; i < count && footprint->keys < EXAMINED_MAX; i++) {
        uint32_t slot = store_key(call->env->shared->store, call->client->db,
                                  call->args[places.at[i]])
                            .slot;
        uint32_t at = 0;

        while (at < footprint->slot_count && footprint->slots[at] != slot)
            at++;
        if (at == footprint->slot_count)
            footprint->slots[footprint->slot_count++] = slot;
        footprint->keys++;
    }
    key_places_deinit(&places);
}

void
request_mix_sample(const struct cmd_call *call, double weight)
{
    const struct multi_state *multi = call->client->multi;
    struct hot_keys *hot = &call->env->shared->hot_keys;
    struct footprint footprint = {0};
    enum request_kind kind;

    if (multi == NULL) {
        add_keys(&footprint, call);
    } else if (strcmp(call->spec->name, "exec") == 0) {
        struct cmd_call queued = *call;

        for (uint32_t i = 0; i < multi->count && i < EXAMINED_MAX; i++) {
            queued.spec = multi->queue[i].spec;
            queued.args = multi->queue[i].args;
            queued.arg_count = multi->queue[i].arg_count;
            add_keys(&footprint, &queued);
        }
    }
    if (footprint.slot_count == 0) return;
    if (cmd_may_write(call))
        kind = footprint.slot_count > 1 ? REQUEST_TRANSACTION : REQUEST_WRITE;
    else
        kind = footprint.slot_count > 1 ? REQUEST_GATHER : REQUEST_READ;
    lock_take(&hot->lock);
    hot->mix.requests[kind] += weight;
    hot->mix.slots[kind] += weight * footprint.slot_count;
    lock_drop(&hot->lock);
}
