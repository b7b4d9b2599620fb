/*
 * Keep each result until every worker has read its sockets again, because
 * they may hold a SUBSCRIBE for it. See "Results" in README.
 */
#include "redis/pubsub/hub_state.h"

#include "base/memory.h"

struct result {
    struct dlist in_hub;
    uint64_t serial;
    uint64_t queued; /* a bit for each worker whose queue has got the message */
    /* The ids of the clients that have unsubscribed since. They may have had
     * it. */
    struct buf leavers;
    struct bytes channel, payload; /* follow the structure */
};

#define RESULT_OF(link) CONTAINER_OF(link, struct result, in_hub)

static size_t
size_for(struct bytes channel, struct bytes payload)
{
    return sizeof(struct result) + channel.size + payload.size;
}

void
results_drop(struct hub *hub, uint64_t serial)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &hub->results) {
        struct result *result = RESULT_OF(link);

        if (result->serial > serial && hub->result_bytes <= HUB_SOFT_BYTES)
            return;
        hub->result_bytes -=
            size_for(result->channel, result->payload) + result->leavers.used;
        dlist_remove(link);
        buf_deinit(&result->leavers);
        mem_free(result);
    }
    ASSERT(hub->result_bytes == 0);
}

void
results_keep(struct hub *hub, const struct item *message)
{
    const struct topic *topic =
        topics_find(&hub->topics, TOPIC_CHANNEL, message->name);
    size_t size = size_for(message->name, message->data);
    struct result *result = size <= HUB_SOFT_BYTES ? mem_try(size) : NULL;
    char *text;

    if (result == NULL) return;
    text = (char *)(result + 1);
    *result = (struct result){
        .serial = hub->item_serial,
        .channel = bytes_of(text, message->name.size),
        .payload = bytes_of(text + message->name.size, message->data.size)};
    memcpy(text, message->name.data, message->name.size);
    memcpy(text + message->name.size, message->data.data, message->data.size);
    dlist_append(&hub->results, &result->in_hub);
    hub->result_bytes += size;
    for (uint32_t i = 0; i < hub->worker_count; i++) {
        if (topics_interest(&hub->topics, topic, &hub->workers[i].interests))
            result->queued |= UINT64_C(1) << i;
        hub_set_bit(&hub->signals->must_recheck, i);
        hub_route_wake(hub, i);
    }
    results_drop(hub, 0);
}

/* Return the link before the worker's first result. The search is from the end,
 * because another worker's slow command can make the list long. */
static struct dlist *
before_first(struct hub *hub, uint32_t worker)
{
    struct dlist *link = hub->results.prev;

    while (link != &hub->results &&
           RESULT_OF(link)->serial > hub->workers[worker].rechecked_serial)
        link = link->prev;
    return link;
}

static bool
has_left(const struct result *result, const struct hub_client *client)
{
    const uint64_t *ids = (const void *)result->leavers.data;

    for (size_t i = 0; i < result->leavers.used / sizeof(*ids); i++) {
        if (ids[i] == client->id) return true;
    }
    return false;
}

void
hub_leave_results(struct hub *hub, const struct hub_client *client,
                  struct bytes channel)
{
    lock_take(&hub->lock);
    for (struct dlist *link = before_first(hub, client->worker)->next;
         link != &hub->results; link = link->next) {
        struct result *result = RESULT_OF(link);

        if (!bytes_equal(result->channel, channel)) continue;
        buf_must_add(&result->leavers, &client->id, sizeof(client->id));
        hub->result_bytes += sizeof(client->id);
    }
    results_drop(hub, 0);
    lock_drop(&hub->lock);
}

void
hub_visit_results(struct hub *hub, const struct hub_client *client,
                  struct bytes channel, hub_result_visitor *visit, void *self)
{
    uint32_t worker = client->worker;

    lock_take(&hub->lock);
    for (struct dlist *link = before_first(hub, worker)->next;
         link != &hub->results; link = link->next) {
        const struct result *result = RESULT_OF(link);
        bool is_in_queue = (result->queued >> worker & 1) &&
                           result->serial > hub->workers[worker].taken_serial;

        if (!is_in_queue && bytes_equal(result->channel, channel) &&
            !has_left(result, client))
            visit(self, result->channel, result->payload);
    }
    lock_drop(&hub->lock);
}

uint64_t
hub_begin_recheck(struct hub *hub, uint32_t worker)
{
    uint64_t serial;

    lock_take(&hub->lock);
    atomic_fetch_and(&hub->signals->must_recheck, ~(UINT64_C(1) << worker));
    serial = hub->item_serial;
    lock_drop(&hub->lock);
    return serial;
}

void
hub_end_recheck(struct hub *hub, uint32_t worker, uint64_t serial)
{
    lock_take(&hub->lock);
    hub->workers[worker].rechecked_serial = serial;
    for (uint32_t i = 0; i < hub->worker_count; i++)
        serial = min_u64(serial, hub->workers[i].rechecked_serial);
    results_drop(hub, serial);
    lock_drop(&hub->lock);
}
