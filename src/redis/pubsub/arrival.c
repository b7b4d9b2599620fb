/*
 * Which messages have reached the nodes that want them, and which nodes are too
 * slow to wait for. A peer has a mark for the messages and the ITEM_SYNC of
 * each shipment, until its ACK passes them or the feed ends. The age of the
 * oldest mark is the peer's delay:
 *
 *     behind    100 ms   PUBLISH does not wait for it.
 *     lagging   400 ms   Nor do scripts, until it acknowledges a mark promptly.
 *     overdue     2 s    Nor does SUBSCRIBE.
 */
#include "redis/pubsub/hub_state.h"

enum {
    BEHIND_MS = 100,
    LAGGING_MS = 400,
    CAUGHT_UP_MS = LAGGING_MS / 2,
    OVERDUE_MS = FEED_SILENCE_MS,
};

struct mark {
    uint64_t serial;    /* of the first message */
    uint64_t end;       /* the feed's offset behind the last */
    int64_t shipped_ms; /* 0: not yet */
};

static struct mark *
marks_of(const struct hub_peer *peer, size_t *count)
{
    *count = peer->marks.used / sizeof(struct mark);
    return (struct mark *)(void *)peer->marks.data;
}

static void
add_mark(struct hub_peer *peer, uint64_t serial)
{
    struct mark mark = {serial, hub_peer_end(peer), 0};
    size_t count;
    struct mark *marks = marks_of(peer, &count);

    if (count > 0 && marks[count - 1].shipped_ms == 0) {
        marks[count - 1].end = mark.end;
    } else {
        buf_must_add(&peer->marks, &mark, sizeof(mark));
    }
}

void
arrival_mark(struct hub *hub, struct hub_peer *peer, struct bytes channel,
             struct hub_receipt *receipt)
{
    if (peer->is_far || !feed_is_open(&peer->feed)) {
        debts_incur_message(hub, peer, channel, receipt);
        return;
    }
    debts_note_message(hub, peer, channel);
    add_mark(peer, hub->item_serial);
    receipt->serial = hub->item_serial;
    receipt->peers |= hub_peer_bit(peer);
    peer->message_end = hub_peer_end(peer);
}

/* No receipt that exists has so high a serial. */
void
arrival_mark_sync(struct hub *hub, struct hub_peer *peer)
{
    add_mark(peer, hub->item_serial + 1);
}

bool
arrival_needs_probe(const struct hub_peer *peer)
{
    return peer->is_lagging && !peer->is_far && peer->marks.used == 0;
}

void
arrival_confirm(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    size_t count, done = 0;
    struct mark *marks = marks_of(peer, &count);

    arrival_wake(hub);
    while (done < count && marks[done].end <= peer->feed.acked)
        done++;
    if (done == 0) return;
    if (peer->is_behind || peer->is_lagging)
        hub_route_ship_soon(hub); /* to judge it again */
    peer->is_behind = peer->is_overdue = false;
    peer->is_lagging &= now_ms >= marks[done - 1].shipped_ms + CAUGHT_UP_MS;
    peer->marks.used -= done * sizeof(*marks);
    memmove(marks, marks + done, peer->marks.used);
}

void
arrival_reset(struct hub *hub, struct hub_peer *peer)
{
    buf_deinit(&peer->marks);
    peer->lane_end = peer->event_end = peer->message_end = 0;
    peer->is_behind = peer->is_lagging = peer->is_overdue = false;
    arrival_wake(hub);
}

/* A lagging peer gets one mark a millisecond, however long it is away. */
static void
stamp_last_mark(struct hub_peer *peer, int64_t now_ms)
{
    size_t count;
    struct mark *marks = marks_of(peer, &count), *last = &marks[count - 1];

    if (last->shipped_ms != 0) return;
    last->shipped_ms = now_ms;
    if (!peer->is_lagging || count == 1 || last[-1].shipped_ms != now_ms)
        return;
    last[-1].end = last->end;
    peer->marks.used -= sizeof(*last);
}

int64_t
arrival_ship(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    size_t count;
    const struct mark *oldest = marks_of(peer, &count);
    int64_t since_ms;

    if (count == 0) return INT64_MAX;
    stamp_last_mark(peer, now_ms);
    if (now_ms < oldest->shipped_ms + BEHIND_MS)
        return oldest->shipped_ms + BEHIND_MS;
    if (!peer->is_behind) arrival_wake(hub);
    peer->is_behind = true;
    since_ms = oldest->shipped_ms > peer->excused_ms ? oldest->shipped_ms
                                                     : peer->excused_ms;
    peer->is_overdue = now_ms >= since_ms + OVERDUE_MS;
    if (now_ms < since_ms + LAGGING_MS) return since_ms + LAGGING_MS;
    if (!peer->is_lagging) arrival_wake(hub);
    peer->is_lagging = true;
    return peer->is_overdue ? INT64_MAX : since_ms + OVERDUE_MS;
}

bool
arrival_is_expected(const struct hub *hub, uint64_t serial)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        const struct hub_peer *peer = PEER_OF(link);
        size_t count;
        const struct mark *marks = marks_of(peer, &count);

        if (hub_peer_is_present(peer) && peer->lane_end > peer->feed.acked &&
            (count == 0 || marks->serial <= serial))
            return true;
    }
    return false;
}

static bool
lacks(const struct hub_peer *peer, const struct hub_receipt *receipt)
{
    size_t count;
    const struct mark *marks = marks_of(peer, &count);

    return count > 0 && !peer->is_closing && marks->serial <= receipt->serial &&
           peer->message_end > peer->feed.acked;
}

static bool
is_awaited(const struct hub_peer *peer, enum hub_wait wait)
{
    if (wait == HUB_WAIT_PROMPT && peer->is_behind) return false;
    return hub_peer_is_present(peer) && !peer->is_lagging;
}

bool
hub_has_arrived(struct hub *hub, uint32_t worker, struct hub_receipt *receipt,
                enum hub_wait wait)
{
    uint64_t missing = 0;
    bool must_wait = false;
    struct dlist *link;

    if (receipt->peers == 0) return true;
    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);

        if (!(receipt->peers & hub_peer_bit(peer))) continue;
        if (lacks(peer, receipt)) {
            missing |= hub_peer_bit(peer);
            must_wait |= is_awaited(peer, wait);
            if (!is_awaited(peer, wait)) debts_incur(hub, peer);
        }
        if (debts_delay_replies(hub, peer, receipt->serial)) {
            missing |= hub_peer_bit(peer);
            must_wait = true;
        }
    }
    receipt->peers = missing;
    if (must_wait) hub->awaiting |= UINT64_C(1) << worker;
    lock_drop(&hub->lock);
    return !must_wait;
}
