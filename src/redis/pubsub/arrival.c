/*
 * Which messages have reached the nodes that want them. A peer has a mark for
 * the messages of each shipment, until its ACK passes them or the feed ends.
 */
#include "redis/pubsub/hub_state.h"

enum { BEHIND_MS = 100 };

struct mark {
    uint64_t serial; /* of the first message */
    uint64_t end;    /* the feed's offset behind the last */
    int64_t due_ms;  /* 0: not shipped yet */
};

static struct mark *
marks_of(const struct hub_peer *peer, size_t *count)
{
    *count = peer->marks.used / sizeof(struct mark);
    return (struct mark *)(void *)peer->marks.data;
}

static uint64_t
bit_of(const struct hub_peer *peer)
{
    return UINT64_C(1) << peer->node % 64;
}

void
arrival_mark(struct hub *hub, struct hub_peer *peer,
             struct hub_receipt *receipt)
{
    struct mark mark = {hub->item_serial,
                        peer->feed.acked + feed_backlog(&peer->feed), 0};
    size_t count;
    struct mark *marks = marks_of(peer, &count);

    if (peer->is_far || !feed_is_open(&peer->feed)) return;
    if (count > 0 && marks[count - 1].due_ms == 0) {
        marks[count - 1].end = mark.end;
    } else {
        buf_must_add(&peer->marks, &mark, sizeof(mark));
    }
    receipt->serial = mark.serial;
    receipt->peers |= bit_of(peer);
}

void
arrival_wake(struct hub *hub)
{
    if (hub->awaiting != 0) hub->progress++;
    for (; hub->awaiting != 0; hub->awaiting &= hub->awaiting - 1)
        hub_route_wake(hub, (uint32_t)__builtin_ctzll(hub->awaiting));
}

void
arrival_confirm(struct hub *hub, struct hub_peer *peer, uint64_t offset)
{
    size_t count, done = 0;
    struct mark *marks = marks_of(peer, &count);

    arrival_wake(hub);
    while (done < count && marks[done].end <= offset)
        done++;
    if (done == 0) return;
    peer->marks.used -= done * sizeof(*marks);
    memmove(marks, marks + done, peer->marks.used);
    if (peer->is_behind) hub_route_ship_soon(hub); /* to judge it again */
    peer->is_behind = false;
}

int64_t
arrival_ship(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    size_t count;
    struct mark *marks = marks_of(peer, &count);

    if (count == 0) return INT64_MAX;
    if (marks[count - 1].due_ms == 0)
        marks[count - 1].due_ms = now_ms + BEHIND_MS;
    if (now_ms < marks->due_ms) return marks->due_ms;
    if (!peer->is_behind) arrival_wake(hub);
    peer->is_behind = true;
    return INT64_MAX;
}

static bool
lacks(const struct hub_peer *peer, const struct hub_receipt *receipt)
{
    size_t count;
    const struct mark *marks = marks_of(peer, &count);

    return (receipt->peers & bit_of(peer)) && count > 0 && !peer->is_closing &&
           marks->serial <= receipt->serial;
}

bool
arrival_is_expected(const struct hub *hub, const struct hub_receipt *receipt)
{
    struct chain *link;

    CHAIN_FOR(link, &hub->peers) {
        if (hub_peer_is_present(PEER_OF(link)) && lacks(PEER_OF(link), receipt))
            return true;
    }
    return false;
}

bool
hub_has_arrived(struct hub *hub, uint32_t worker, struct hub_receipt *receipt,
                enum hub_wait wait)
{
    uint64_t missing = 0;
    bool must_wait = false;
    struct chain *link;

    if (receipt->peers == 0) return true;
    lock_take(&hub->lock);
    CHAIN_FOR(link, &hub->peers) {
        const struct hub_peer *peer = PEER_OF(link);

        if (!lacks(peer, receipt)) continue;
        missing |= bit_of(peer);
        must_wait |= wait == HUB_WAIT_ALL || !peer->is_behind;
    }
    receipt->peers = missing;
    if (must_wait) hub->awaiting |= UINT64_C(1) << worker;
    lock_drop(&hub->lock);
    return !must_wait;
}
