/*
 * Within one queue, each slot has a chain to itself.
 */
#include "coord/queue/queue_item.h"

#include "coord/queue/order_rule.h"
#include "redis/command/acl/user.h"

enum { SPARE_BYTES_MAX = 4 << 20, BUFFER_KEPT = 4096 };

struct queue_item *
queue_item_new(struct coord *coord)
{
    struct queue_item *item = coord->items.spare;

    if (UNLIKELY(item == NULL)) return mem_must_zero(sizeof(*item));
    coord->items.spare = item->next;
    PREFETCH_WRITE(item->data.data);
    queue_item_prefetch(item->next);
    coord->items.spare_bytes -= sizeof(*item) + item->data.room;
    memset(&item->next, 0, sizeof(*item) - offsetof(struct queue_item, next));
    item->data.used = 0;
    return item;
}

void
queue_item_free(struct coord *coord, struct queue_item *item)
{
    struct queue_items *items = &coord->items;

    if (UNLIKELY(item->user != NULL)) user_release(item->user);
    if (item->data.room > BUFFER_KEPT || items->spare_bytes > SPARE_BYTES_MAX) {
        buf_deinit(&item->data);
        mem_free(item);
        return;
    }
    item->next = items->spare;
    items->spare = item;
    items->spare_bytes += sizeof(*item) + item->data.room;
}

void
queue_item_free_spares(struct coord *coord)
{
    while (coord->items.spare != NULL) {
        struct queue_item *item = queue_item_new(coord);

        buf_deinit(&item->data);
        mem_free(item);
    }
}

void
queue_item_append(struct coord *coord, struct queue_item *item,
                  struct client *client)
{
    struct client_queue *queue = client->ops;

    if (queue == NULL) {
        queue = client->ops = mem_must(sizeof(*queue));
        *queue = (struct client_queue){.client = client,
                                       .first = item,
                                       .late = client->late,
                                       .move_era = coord->env->shared->move_era,
                                       .salt = (uint32_t)client->id};
        queue->is_chain = order_rule_is_chain(coord, client);
        queue->rule_turn = (uint32_t)coord->reads.turn;
        admission_add_client(&coord->admission);
        if (UNLIKELY(coord->items.newest == NULL))
            coord->items.newest = mem_must_zero(SLOT_COUNT * sizeof(void *));
    } else {
        queue->last->next = item;
    }
    queue->last = item;
    if (queue->open == NULL) queue->open = item;
    item->queue = queue;
    item->serial = ++queue->serial;
    item->fence = queue->fence;
    client->op_count++;
    client->op_bytes += item->data.used;
    coord->items.unanswered++;
    stat_add(&coord->stats.ops_remote);
}

static inline struct queue_key **
chain_of(const struct coord *coord, const struct client_queue *queue,
         uint32_t slot)
{
    return &coord->items.newest[(slot + queue->salt) % SLOT_COUNT];
}

void
queue_item_prefetch_chain(const struct coord *coord, uint32_t salt,
                          uint32_t slot)
{
    if (coord->items.newest != NULL)
        PREFETCH_WRITE(&coord->items.newest[(slot + salt) % SLOT_COUNT]);
}

bool
queue_item_is_on_slot(const struct coord *coord,
                      const struct client_queue *queue, uint32_t slot)
{
    const struct queue_key *key = *chain_of(coord, queue, slot);

    while (key != NULL && key->item->queue != queue)
        key = key->older;
    return key != NULL;
}

static inline void
link_key(struct coord *coord, struct queue_item *item, struct queue_key *key,
         const struct store_key *from)
{
    struct queue_key **newest = chain_of(coord, item->queue, from->slot);
    struct queue_key *older = *newest;

    *key = (struct queue_key){.hash = from->hash, .slot = from->slot};
    if (older != NULL) {
        if (older->item == item) return;
        key->older = older;
        older->newer = key;
    }
    key->item = item;
    *newest = key;
}

static NOINLINE void
link_many(struct coord *coord, struct queue_item *item,
          const struct store_key *keys)
{
    item->keys = mem_must_array(NULL, item->key_count, sizeof(*item->keys));
    for (uint32_t i = 0; i < item->key_count; i++)
        link_key(coord, item, &item->keys[i], &keys[i]);
}

void
queue_item_link(struct coord *coord, struct queue_item *item,
                const struct store_key *keys, uint32_t count)
{
    item->key_count = count;
    item->keys = &item->one;
    if (count == 1) {
        link_key(coord, item, &item->one, keys);
    } else {
        link_many(coord, item, keys);
    }
}

void
queue_item_unlink(struct coord *coord, struct queue_item *item)
{
    const struct queue_key *key = item->keys;

    for (uint32_t left = item->key_count; left > 0; left--, key++) {
        if (key->item == NULL) continue;
        if (key->older != NULL) key->older->newer = key->newer;
        *(key->newer != NULL ? &key->newer->older
                             : chain_of(coord, item->queue, key->slot)) =
            key->older;
    }
    if (item->key_count > 1) mem_free(item->keys);
    item->key_count = 0;
}

void
queue_item_wake(struct coord *coord, struct queue_item *item)
{
    struct queue_items *items = &coord->items;
    struct client_queue *queue = item->queue;

    if (queue->cursor == NULL) {
        *(items->ready != NULL ? &items->last_ready->next_ready
                               : &items->ready) = queue;
        items->last_ready = queue;
        queue->next_ready = NULL;
    }
    if (queue->cursor == NULL || item->serial < queue->cursor->serial)
        queue->cursor = item;
}
