/*
 * Hold a node's messages and events while it starts, and when it wakes from a
 * freeze. Its feeds may be closed or ended then, and would lose them.
 *
 * The hold ends when the feeds work, after FEED_SILENCE_MS, or when it is full.
 * After a freeze, the sockets still have old packets. So only the answer to a
 * new ticket shows that a feed works.
 *
 * Meanwhile signals.is_synced is false, so PUBLISH waits, and no lane advances.
 */
#include "redis/pubsub/hub_state.h"

enum {
    HELD_TYPES =
        ITEM_BIT(ITEM_MESSAGE) | ITEM_BIT(ITEM_TENURE) | ITEM_BIT(ITEM_EVENT),
};

void
waking_begin(struct hub *hub, int64_t now_ms)
{
    hub->waking.is_on = true;
    hub->waking.until_ms = now_ms + FEED_SILENCE_MS;
}

void
waking_end(struct hub *hub)
{
    const struct hub_route route = {.types = HELD_TYPES};
    struct bytes items = buf_bytes(&hub->waking.items);
    struct hub_sent sent = {0};
    struct dlist *link;
    struct item item;

    hub->waking.is_on = false;
    DLIST_FOR(link, &hub->peers)
        PEER_OF(link)->wake_ticket = 0;
    while (item_read(&items, &item) == ITEM_READ)
        hub_route_item(hub, &item, &route, &sent);
    buf_deinit(&hub->waking.items);
    lanes_advance_all(hub);
}

static bool
have_all_answered(const struct hub *hub)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        const struct hub_peer *peer = PEER_OF(link);

        if (peer->wake_ticket != 0 && peer->is_member && !peer->is_closing &&
            (peer->acked_ticket < peer->wake_ticket || peer->seen_ticket == 0))
            return false;
    }
    return true;
}

void
waking_review(struct hub *hub, bool is_synced)
{
    if (hub->waking.is_on && !hub->is_joining &&
        ((is_synced && have_all_answered(hub)) ||
         atomic_load(&hub->signals->awake_ms) >= hub->waking.until_ms))
        waking_end(hub);
}

bool
waking_delays(struct hub *hub, const struct item *item,
              const struct hub_route *route)
{
    if (route->is_local || item->type >= 32 ||
        !(route->types & HELD_TYPES & ITEM_BIT(item->type)))
        return false;
    hub_open_feeds(hub);
    if (hub->waking.items.used < HUB_SOFT_BYTES &&
        item_put(&hub->waking.items, item))
        return true;
    waking_end(hub);
    return false;
}
