#include "coord/queue/reply_space.h"

#include "redis/command/container.h"
#include "redis/command/txn/packed.h"

/* The attempts of a blocked command have one reply, and may need each other.
 * The node's own clients, which have no id, are outside the budget. A large
 * request frees its memory by leaving, and others wait for that. */
bool
reply_space_matters(const struct queue_item *item)
{
    const struct client *client = item->queue->client;

    if (client == NULL || client->id == 0 || item->is_bundled ||
        (item->spec->flags & CMD_ATTEMPT) || item->data.used > CONTAINER_LARGE)
        return false;
    return reply_space_expects_much(item) ||
           (buffer_budget_is_unread(client) &&
            client->out_used + client->op_bytes >= BUFFER_BUDGET_FROM);
}

static bool
needs_turn(const struct queue_item *item)
{
    return item->kind.set == 0 && reply_space_expects_much(item) &&
           (item->spec->run == packed_run ||
            (!item->is_write && !(item->spec->flags & CMD_HEAD)));
}

/* After true, the client may be in line for the budget. */
static bool
lacks_space(const struct coord *coord, const struct client_queue *queue)
{
    return queue->first != queue->open ||
           buffer_budget_is_unread(queue->client) ||
           (needs_turn(queue->open) &&
            !coord->env->shared->host->admits_reply(coord->env, queue->client));
}

bool
reply_space_hold(struct coord *coord, struct queue_item *item)
{
    struct client_queue *queue = item->queue;

    if (item != queue->open) return true;
    if (!lacks_space(coord, queue)) {
        item->had_turn = needs_turn(item);
        if (!item->is_write && item->kind.set != 0)
            item->avoids_window = item->avoids_series = true;
        return false;
    }
    if (!queue->is_held) dlist_append(&coord->items.held, &queue->in_held);
    queue->is_held = true;
    return true;
}

/* One large reply must not put many small ones in line behind slow readers. */
void
reply_space_note_reply(const struct queue_item *item, size_t bytes)
{
    struct client *client = item->queue->client;

    if (client != NULL && bytes < BUFFER_BUDGET_FROM)
        client->op_largest =
            min_u64(client->op_largest, BUFFER_BUDGET_FROM - 1);
}

/* Sockets and other workers free the space without telling the coordinator. */
void
reply_space_turn(struct coord *coord)
{
    struct dlist *head = &coord->items.held;

    coord->items.held_ms = coord_now(coord) + 1;
    for (struct dlist *link = head->next, *next; link != head; link = next) {
        struct client_queue *queue =
            CONTAINER_OF(link, struct client_queue, in_held);
        struct queue_item *item = queue->open;

        next = link->next;
        if (item != NULL && item->state == QUEUE_WAITING) {
            if (reply_space_governs(coord, item) && lacks_space(coord, queue))
                continue;
            queue_item_wake(coord, item);
        }
        dlist_remove(link);
        queue->is_held = false;
    }
}
