/*
 * Keep the messages for absent nodes within the memory that this node can
 * spare, so that another node's failure costs it no key. All such feeds share
 * one budget. The largest ends first, and loss.c reports its messages.
 */
#include "redis/pubsub/hub_state.h"

enum {
    LEAST_BYTES = 4 << 20, /* of messages, however small the budget is */
    SLACK_SHARE = 16,      /* the allocator adds a page to each block */
};

/* What is in flight can be in a link's buffer too, which grows by copying. */
static uint64_t
memory_of(const struct feed *feed, size_t more)
{
    uint64_t bytes = feed_backlog(feed) + more;

    return bytes + bytes / SLACK_SHARE + 2 * (feed->sent - feed->acked);
}

/* Until a feed is silent, its peer may only have stalled. Publishers pause
 * meanwhile, so it counts only once other items have made it much larger. */
static bool
is_absent(const struct hub_peer *peer, size_t more)
{
    if (peer->is_broken) return false; /* it is about to be freed */
    return hub_peer_is_silent(peer) ||
           (!hub_peer_is_present(peer) &&
            feed_backlog(&peer->feed) + more >
                2 * (size_t)HUB_SOFT_BYTES + peer->snapshot_bytes);
}

/* Return the peer whose feed must end next, or NULL. */
static struct hub_peer *
find_excess(const struct hub *hub, const struct hub_peer *to, size_t bytes)
{
    uint64_t messages = 0, memory = 0, most = 0;
    struct hub_peer *largest = NULL;
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);
        size_t more = peer == to ? bytes : 0;
        uint64_t size = feed_backlog(&peer->feed) + more;

        if (!is_absent(peer, more)) continue;
        messages += size;
        memory += memory_of(&peer->feed, more);
        if (size <= most) continue;
        most = size;
        largest = peer;
    }
    return messages > LEAST_BYTES && memory > hub->feed_budget ? largest : NULL;
}

void
feed_budget_make_room(struct hub *hub, const struct hub_peer *to, size_t bytes)
{
    struct hub_peer *peer;

    if (to != NULL && !is_absent(to, bytes)) return;
    while ((peer = find_excess(hub, to, bytes)) != NULL) {
        peer->is_broken = true;
        hub_route_ship_soon(hub);
    }
}

void
hub_limit_feeds(struct hub *hub, uint64_t bytes)
{
    lock_take(&hub->lock);
    hub->feed_budget = bytes;
    feed_budget_make_room(hub, NULL, 0);
    lock_drop(&hub->lock);
}

uint64_t
hub_feed_bytes(struct hub *hub)
{
    uint64_t bytes = 0;
    struct dlist *link;

    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->peers)
        bytes += memory_of(&PEER_OF(link)->feed, 0);
    /* The least that they may hold can all be in flight. */
    bytes = min_u64(bytes, max_u64(hub->feed_budget, 3 * (size_t)LEAST_BYTES));
    lock_drop(&hub->lock);
    return bytes;
}
