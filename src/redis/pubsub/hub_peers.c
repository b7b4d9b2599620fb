/*
 * The hub's feeds. A new feed starts with all of this node's interests and an
 * ITEM_SYNC. Without a round trip it falls silent, but keeps its messages until
 * its lease expires. loss.c deals with those that are discarded then.
 */
#include "redis/pubsub/hub_state.h"

enum {
    RETRY_MS = 20,    /* while there is no link */
    BUSY_POLL_MS = 2, /* while the peer is busy */
    STALL_MS = 100,   /* hub_ship() is so late: this node has stalled */
    FROZEN_MS = 1000, /* no worker has had a turn: its feeds may have ended */
};

/* ---- tickets ---- */

static bool
is_awaited(const struct hub_peer *peer)
{
    return hub_peer_is_present(peer) && !peer->is_late && !peer->is_overdue;
}

/* An unreachable peer may not have noticed yet, and so publish without a debt.
 */
static bool
may_trust_this_node(const struct hub_peer *peer)
{
    return feed_is_open(&peer->feed) && !hub_peer_is_silent(peer) &&
           peer->is_member && !peer->run.is_stopping && !peer->run.is_old;
}

static void
update_signals(struct hub *hub)
{
    uint64_t before = atomic_load(&hub->signals->confirmed);
    uint64_t confirmed = hub->is_joining ? 0 : hub->ticket;
    bool is_synced = !hub->is_joining, lacks_subscribers = false;
    struct dlist *link;
    uint32_t i;

    DLIST_FOR(link, &hub->peers) {
        const struct hub_peer *peer = PEER_OF(link);

        if (is_awaited(peer) ||
            (may_trust_this_node(peer) && !peer->is_overdue))
            confirmed = min_u64(confirmed, peer->acked_ticket);
        if (!is_awaited(peer)) continue;
        is_synced &= peer->seen_ticket > 0;
        lacks_subscribers |= peer->seen_ticket == 0 &&
                             !dlist_is_empty(&peer->interests.interests);
    }
    hub->lacks_subscribers = lacks_subscribers;
    debts_update_trust(hub);
    waking_review(hub, is_synced);
    is_synced &= !hub->waking.is_on;
    if (atomic_load(&hub->signals->is_synced) != is_synced)
        atomic_store(&hub->signals->is_synced, is_synced);
    if (confirmed <= before) return;
    atomic_store(&hub->signals->confirmed, confirmed);
    DLIST_FOR(link, &hub->peers) {
        if (PEER_OF(link)->is_overdue && may_trust_this_node(PEER_OF(link)))
            PEER_OF(link)->run.overdue_ticket = confirmed;
    }
    for (i = 0; i < hub->worker_count; i++) {
        if (hub->workers[i].ticket > before) hub_route_wake(hub, i);
    }
}

/* ---- silence ---- */

static int64_t
expiry_ms(const struct hub_peer *peer)
{
    bool is_kept = feed_is_open(&peer->feed) && !peer->is_closing;

    return feed_alive_ms(&peer->feed) +
           (is_kept ? FEED_LEASE_MS : FEED_SILENCE_MS);
}

static void
begin_silence(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    peer->flush_ms = now_ms + FEED_SILENCE_MS;
    peer->is_new = peer->is_heard = false;
    hub->feeds_interrupted++;
    hub_route_flush_feed(hub, FLUSH_LOST, peer);
    arrival_wake(hub);
}

static void
end_silence(struct hub *hub, struct hub_peer *peer)
{
    const struct item flush = {.type = ITEM_FLUSH, .tag = FLUSH_MISSED};

    peer->flush_ms = 0;
    if (hub_route_is_tracking(&peer->interests))
        hub_route_to_peer(hub, peer, &flush);
}

/* Tracking clients must not keep keys that a silent peer may be writing. Return
 * when to look again. */
static int64_t
watch_silence(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    int64_t silence_ms = feed_alive_ms(&peer->feed) + FEED_SILENCE_MS;

    if (now_ms < silence_ms) return silence_ms;
    if (!hub_peer_is_silent(peer)) begin_silence(hub, peer, now_ms);
    if (now_ms >= peer->flush_ms) {
        if (peer->is_wanted) hub_route_flush(hub, FLUSH_MISSED, 0);
        peer->flush_ms = now_ms + FEED_SILENCE_MS;
    }
    return peer->flush_ms;
}

/* ---- starting and ending ---- */

/* `acked` is that of the feed that has ended. */
static void
forget(struct hub *hub, struct hub_peer *peer, bool was_open, uint64_t acked)
{
    if (was_open) loss_note_end(hub, peer, acked);
    /* Publishers stop waiting, and only this run knows what to report. */
    if (peer->message_end > acked && !peer->is_closing) debts_incur(hub, peer);
    peer->debt.end = HUB_DISCARDED;
    if (!peer->is_member) loss_drop_stale(hub, peer);
    peer->sent_ticket = peer->acked_ticket = peer->seen_ticket = 0;
    peer->is_broken = peer->is_busy = peer->is_closing = false;
    arrival_reset(hub, peer);
    hub->feeds_interrupted += was_open && !hub_peer_is_silent(peer);
    hub->feeds_lost += was_open;
    peer->flush_ms = 0;
    if (was_open) hub_route_flush_feed(hub, FLUSH_LOST, peer);
}

static void
give_up(struct hub *hub, struct hub_peer *peer, struct hub_time time)
{
    bool was_open = feed_is_open(&peer->feed);

    forget(hub, peer, was_open, peer->feed.acked);
    peer->is_new = peer->is_heard = false;
    feed_restart(&peer->feed, time.now_ms, time.wall_us);
    /* It is alive, and may be writing keys that this node's clients read. */
    if (!was_open) hub_route_flush(hub, FLUSH_MISSED, 0);
}

static void
report_former_run(struct hub *hub, struct hub_peer *peer)
{
    const struct channel_filter *channels = &hub->debts.former.channels;
    struct item gap = {
        .type = ITEM_GAP, .tag = GAP_ANY_EVENT, .number = GAP_FORMER_RUN};

    hub_route_to_peer(hub, peer, &gap);
    if (peer->debt.inherited == DEBT_EVENTS) return;
    gap.tag = GAP_ANY_TOPIC;
    gap.data = bytes_of(channels, sizeof(*channels));
    hub_route_to_peer(hub, peer, &gap);
}

static void
write_snapshot(struct hub *hub, struct hub_peer *peer)
{
    struct dlist *link;
    uint32_t kind;

    peer->opened_ticket = atomic_load(&hub->signals->confirmed);
    peer->snapshot_bytes = TOPICS_BYTES_MAX;
    loss_report(hub, peer);
    if (hub->setting.used > 0) {
        hub_route_to_peer(hub, peer,
                          &(struct item){.type = ITEM_SETTING,
                                         .data = buf_bytes(&hub->setting)});
    }
    if (peer->debt.inherited != DEBT_NONE) report_former_run(hub, peer);
    for (kind = 0; kind < TOPIC_KEY; kind++) {
        DLIST_FOR(link, &hub->topics.kinds[kind]) {
            struct item item = {.type = ITEM_INTEREST,
                                .tag = (uint8_t)kind,
                                .number = hub_route_count(TOPIC_OF(link), true),
                                .client = peer->run.echo,
                                .name = TOPIC_OF(link)->name};

            if (item.number > 0) hub_route_to_peer(hub, peer, &item);
        }
    }
    peer->snapshot_bytes = feed_backlog(&peer->feed);
    hub_route_ship_soon(hub);
}

static void
set_reach(struct hub *hub, struct hub_peer *peer, enum hub_reach reach,
          struct hub_time time)
{
    if (reach == peer->reach) return;
    if (peer->reach == HUB_REACHABLE) peer->is_heard = false;
    if (reach == HUB_REACHABLE) {
        peer->is_new = peer->is_late = peer->is_overdue = false;
        peer->is_closing &= feed_is_open(&peer->feed); /* else no ACK ends it */
        peer->excused_ms = time.now_ms;
        hub->unheard_until_ms = time.now_ms + FEED_SILENCE_MS;
    }
    peer->reach = reach;
    arrival_wake(hub);
}

/* A loading node has no links, so a feed that has not opened meanwhile says
 * nothing about its peer. The wait for it starts again. */
static void
end_joining(struct hub *hub)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);

        peer->is_new |= peer->is_late && peer->reach != HUB_REACHABLE;
        peer->is_late = false;
        peer->is_wanted = false; /* keep_lease() restarts a closed feed */
    }
}

void
hub_set_ring(struct hub *hub, const struct hub_ring *ring, struct hub_time time)
{
    const struct hub_member *members = ring->members;
    const struct hub_member *by_node[RING_NUMBERS] = {NULL};
    bool has_far_peer = false;
    struct dlist *link;
    uint32_t i;

    lock_take(&hub->lock);
    hub->self = ring->self;
    if (hub->is_joining) hub->started_until_ms = time.now_ms + FEED_SILENCE_MS;
    if (hub->is_joining || ring->is_joining) waking_begin(hub, time.now_ms);
    if (hub->is_joining && !ring->is_joining) end_joining(hub);
    hub->is_joining = ring->is_joining;
    for (i = 0; i < ring->count; i++) {
        hub_add_peer(hub, members[i].node, time)->is_far = members[i].is_far;
        by_node[members[i].node] = &members[i];
        has_far_peer |= members[i].is_far;
    }
    hub->has_far_peer = has_far_peer;
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);
        const struct hub_member *member = by_node[peer->node];

        failover_note_reach(hub, peer, member, time.now_ms);
        peer->is_member = member != NULL;
        set_reach(hub, peer, member != NULL ? member->reach : HUB_SILENT, time);
        if (member == NULL) loss_drop_stale(hub, peer);
    }
    update_signals(hub);
    hub_route_ship_soon(hub);
    lock_drop(&hub->lock);
}

/* The peers still look as they did before the freeze. */
static void
wake(struct hub *hub, int64_t now_ms)
{
    struct dlist *link;

    waking_begin(hub, now_ms);
    hub->ticket++;
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);

        if (peer->wake_ticket != 0 ||
            (is_awaited(peer) && !hub_peer_is_silent(peer)))
            peer->wake_ticket = hub->ticket;
    }
    hub_route_ship_soon(hub);
}

void
hub_note_time(struct hub *hub, int64_t now_ms)
{
    int64_t awake_ms;

    lock_take(&hub->lock);
    awake_ms = atomic_load(&hub->signals->awake_ms);
    if (awake_ms != 0 && now_ms - awake_ms >= FROZEN_MS) {
        wake(hub, now_ms);
        update_signals(hub); /* before another worker can skip this call */
    }
    if (now_ms > awake_ms) atomic_store(&hub->signals->awake_ms, now_ms);
    if (hub->waking.is_on) update_signals(hub);
    lock_drop(&hub->lock);
}

void
hub_close(struct hub *hub)
{
    lock_take(&hub->lock);
    hub->is_closed = true;
    lock_drop(&hub->lock);
}

void
hub_note_closing(struct hub *hub, uint32_t node)
{
    struct hub_peer *peer;

    lock_take(&hub->lock);
    peer = hub->by_node[node];
    if (peer != NULL) {
        peer->is_closing = peer->run.is_stopping = true;
        peer->run.stopping_ms = atomic_load(&hub->signals->awake_ms);
    }
    arrival_wake(hub);
    update_signals(hub);
    lock_drop(&hub->lock);
}

/* ---- gaps ---- */

static bool
is_scope(uint8_t tag)
{
    return tag == GAP_ANY_EVENT || tag == GAP_ANY_TOPIC;
}

/* `peer` is NULL for a gap that this node reports. */
static void
take_gap(struct hub *hub, const struct hub_peer *peer, const struct item *gap,
         int64_t now_ms)
{
    uint64_t ticket = gap->number == GAP_INHERITED
                          ? failover_ticket(hub, peer, now_ms)
                          : atomic_load(&hub->signals->confirmed);

    if (gap->number == GAP_FORMER_RUN && peer != NULL)
        ticket = peer->opened_ticket;
    if (gap->number == GAP_LATE && peer != NULL) {
        loss_close_topic(hub, loss_topic_of(hub, gap), 0,
                         late_ticket(hub, peer));
    } else if (gap->tag == GAP_ANY_TOPIC &&
               gap->data.size == sizeof(struct channel_filter)) {
        loss_close_matching(hub, (const void *)gap->data.data, ticket);
    } else if (is_scope(gap->tag)) {
        loss_close(hub, (enum gap_scope)gap->tag, 0, ticket);
    } else {
        hub_route_gap(hub, gap, peer != NULL, ticket);
    }
}

void
hub_send_gap(struct hub *hub, const struct item *gap, int64_t now_ms)
{
    struct dlist *link;

    lock_take(&hub->lock);
    take_gap(hub, NULL, gap, now_ms);
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);

        if (!is_scope(gap->tag)) break; /* its channel has decided */
        hub_route_to_peer(hub, peer, gap);
        if (gap->tag == GAP_ANY_TOPIC) peer->gap_end = hub_peer_end(peer);
    }
    lock_drop(&hub->lock);
}

static void
report_late(struct hub *hub, struct hub_peer *peer, struct interest *interest)
{
    hub_route_to_peer(hub, peer,
                      &(struct item){.type = ITEM_GAP,
                                     .tag = (uint8_t)interest->topic->kind,
                                     .number = GAP_LATE,
                                     .name = interest->topic->name});
    interest->mark = hub_peer_end(peer);
}

/* ---- receiving ---- */

static void
set_interest(struct hub *hub, struct hub_peer *peer, const struct item *item,
             int64_t now_ms)
{
    struct interest *interest;
    bool is_new;

    if (item->tag >= TOPIC_KEY) return;
    late_note_writes(hub, now_ms);
    is_new = topics_interest(&hub->topics, loss_topic_of(hub, item),
                             &peer->interests) == NULL;
    interest = topics_add(&hub->topics, (enum topic_kind)item->tag, item->name,
                          &peer->interests);
    if (interest == NULL) return;
    interest->count = min_u64(item->number, UINT32_MAX);
    if (item->number == 0) {
        topics_remove(&hub->topics, interest);
    } else if (is_new && !peer->run.is_old &&
               late_has_missed(hub, interest->topic, item->client)) {
        report_late(hub, peer, interest);
    }
    hub_route_update_listening(hub);
}

static void
pass_notice(struct hub *hub, struct hub_peer *peer, const struct item *notice)
{
    struct item answer = {.type = ITEM_NOTICE,
                          .tag = NOTICE_DETACHED,
                          .number = notice->client,
                          .client = notice->number};

    if (!hub_route_notice(hub, notice) && notice->tag != NOTICE_DETACHED)
        hub_route_to_peer(hub, peer, &answer);
}

static void
take_item(struct hub *hub, struct hub_peer *peer, const struct item *item,
          int64_t now_ms, struct hub_received *received)
{
    const struct hub_route route = {
        .types = ITEM_BIT(ITEM_MESSAGE) | ITEM_BIT(ITEM_TENURE) |
                 ITEM_BIT(ITEM_INVALIDATE) | ITEM_BIT(ITEM_FLUSH),
        .is_local = true};
    bool is_of_lane = item->type == ITEM_MESSAGE && item->number != 0;
    struct hub_sent sent = {0};

    if (hub->is_closed && item->type == ITEM_MESSAGE) return;
    /* After a freeze, a primary no longer waits for what the socket still
     * holds. Its client's next message may have come another way. */
    if (peer->is_broken && is_of_lane) {
        hub->dropped++;
        return;
    }
    if (item->type == ITEM_MESSAGE)
        failover_note_message(hub, peer, item, now_ms);
    switch (item->type) {
    case ITEM_INTEREST: set_interest(hub, peer, item, now_ms); break;
    case ITEM_SYNC:
        if (peer->seen_ticket == 0) loss_drop_stale(hub, peer);
        peer->seen_ticket = item->number;
        break;
    case ITEM_LOSS: loss_receive(hub, peer, item); break;
    case ITEM_GAP: take_gap(hub, peer, item, now_ms); break;
    case ITEM_NOTICE: pass_notice(hub, peer, item); break;
    case ITEM_SETTING:
        if (item->data.size <= HUB_SETTING_BYTES_MAX)
            buf_must_add(&received->settings, item->data.data, item->data.size);
        break;
    default: hub_route_item(hub, item, &route, &sent); break;
    }
    hub->sender = 0;
}

static void
on_data(struct hub *hub, struct hub_peer *peer,
        const struct feed_packet *packet, int64_t now_ms,
        struct hub_received *received)
{
    struct feed_packet ack = feed_on_data(&peer->feed, packet, now_ms);
    struct buf *in = &peer->feed.in;
    struct bytes rest = buf_bytes(in);
    enum item_result result;
    struct item item;

    while ((result = item_read(&rest, &item)) == ITEM_READ)
        take_item(hub, peer, &item, now_ms, received);
    peer->run.flags = packet->flags;
    if (feed_is_current(&peer->feed, packet) &&
        peer->acked_ticket >= atomic_load(&hub->signals->confirmed))
        peer->run.echo = packet->ticket;
    if (result == ITEM_MALFORMED) {
        rest.size = 0;
        peer->is_broken = true;
        hub_route_ship_soon(hub);
    }
    if (rest.size > 0 && rest.size < in->used)
        memmove(in->data, rest.data, rest.size);
    in->used = rest.size;
    ack.ticket = peer->seen_ticket;
    if (hub_route_has_full_queue(hub)) ack.flags |= FEED_BUSY;
    /* The peer must not take a dropped message for a delivered one. */
    if (!peer->is_broken) received->ack = ack;
}

static void
on_ack(struct hub *hub, struct hub_peer *peer, const struct feed_packet *packet,
       int64_t now_ms)
{
    struct feed *feed = &peer->feed;

    if (!feed_on_ack(feed, packet, now_ms)) return;
    peer->is_closing = false; /* the notice may have been an earlier run's */
    arrival_confirm(hub, peer, now_ms);
    peer->is_busy = (packet->flags & FEED_BUSY) != 0;
    if (peer->is_busy) feed->heartbeat_ms = now_ms + BUSY_POLL_MS;
    if (peer->is_busy || feed->sent - feed->acked < feed_backlog(feed))
        hub_route_ship_soon(hub);
    if (packet->ticket <= peer->acked_ticket || packet->ticket > hub->ticket)
        return;
    /* Some clients may have begun to track keys without its knowledge. */
    if (peer->acked_ticket == 0) {
        hub_route_flush_feed(hub, FLUSH_MISSED, peer);
    } else if (peer->acked_ticket < atomic_load(&hub->signals->confirmed)) {
        hub_route_flush(hub, FLUSH_MISSED, peer->acked_ticket + 1);
    }
    peer->late_ticket = late_ticket(hub, peer);
    /* Release 1.0 does not tell what these subscribers have missed. */
    if (peer->run.is_old && !peer->run.is_stopping &&
        peer->late_ticket > peer->run.known_ticket)
        loss_close(hub, GAP_ANY_TOPIC, peer->run.known_ticket + 1,
                   peer->late_ticket);
    peer->acked_ticket = packet->ticket;
    peer->run.known_ticket = max_u64(packet->ticket, peer->late_ticket);
    peer->is_late = false;
}

/* Bring the feed's state up to date for a packet that has come. */
static void
admit(struct hub *hub, struct hub_peer *peer, const struct feed_packet *packet,
      int64_t now_ms)
{
    struct feed *feed = &peer->feed;
    bool was_open = feed_is_open(feed);
    uint64_t acked = feed->acked;

    peer->is_broken |= was_open && now_ms >= expiry_ms(peer);
    /* The peer has restarted with its clock set back. */
    peer->is_broken |=
        hub_peer_is_silent(peer) && packet->epoch < feed->peer_epoch;
    if (peer->is_broken) hub_route_ship_soon(hub);
    if (!feed_adopt(feed, packet, now_ms)) return;
    forget(hub, peer, was_open, acked);
    write_snapshot(hub, peer);
}

void
hub_receive(struct hub *hub, uint32_t node, struct bytes payload,
            struct hub_time time, struct hub_received *received)
{
    struct feed_packet packet;
    struct hub_peer *peer;

    *received = (struct hub_received){0};
    if (node >= RING_NUMBERS || !feed_packet_read(payload, &packet)) return;
    lock_take(&hub->lock);
    peer = hub_add_peer(hub, node, time);
    failover_note_packet(peer, time.now_ms);
    admit(hub, peer, &packet, time.now_ms);
    if (packet.flags & FEED_ACK) {
        on_ack(hub, peer, &packet, time.now_ms);
    } else {
        on_data(hub, peer, &packet, time.now_ms, received);
    }
    if (time.now_ms < feed_alive_ms(&peer->feed) + FEED_SILENCE_MS) {
        if (hub_peer_is_silent(peer)) end_silence(hub, peer);
        peer->is_heard |= feed_is_current(&peer->feed, &packet);
    }
    update_signals(hub);
    lock_drop(&hub->lock);
}

/* ---- sending ---- */

/* Return false if there is no feed and none is to be opened. */
static bool
keep_lease(struct hub *hub, struct hub_peer *peer, struct hub_time time)
{
    bool is_open = feed_is_open(&peer->feed);
    bool is_wanted = hub->is_active && peer->reach != HUB_SILENT;

    if (is_wanted && !peer->is_wanted && !is_open)
        feed_restart(&peer->feed, time.now_ms, time.wall_us);
    peer->is_wanted = is_wanted;
    if (!is_wanted && !is_open) return false;
    if (peer->is_broken || time.now_ms >= expiry_ms(peer)) {
        peer->is_late = !is_open;
        if (is_open && time.now_ms >= expiry_ms(peer))
            failover_note_expiry(hub, peer);
        give_up(hub, peer, time);
    }
    return is_wanted || feed_is_open(&peer->feed);
}

/* Return when the peer needs another look. */
static int64_t
ship_to(struct hub *hub, struct hub_peer *peer, const struct hub_wire *wire,
        int64_t now_ms)
{
    const struct item sync = {.type = ITEM_SYNC, .number = hub->ticket};
    struct feed *feed = &peer->feed;
    struct feed_packet packet;

    if (feed_is_open(feed) &&
        (peer->sent_ticket < hub->ticket || arrival_needs_probe(peer))) {
        peer->sent_ticket = hub->ticket;
        hub_route_to_peer(hub, peer, &sync);
        arrival_mark_sync(hub, peer);
    }
    for (;;) {
        if (peer->is_broken) return now_ms;
        if (!wire->has_room(wire->self, peer->node)) return now_ms + RETRY_MS;
        if (!feed_next(feed, now_ms, &packet)) break;
        if (peer->is_lagging) packet.flags |= FEED_LAGGING;
        if (peer->is_behind) packet.flags |= FEED_BEHIND;
        packet.ticket = hub->item_serial + 1;
        wire->send(wire->self, peer->node, &packet);
    }
    return (int64_t)min_u64((uint64_t)feed->heartbeat_ms,
                            (uint64_t)expiry_ms(peer));
}

int64_t
hub_ship(struct hub *hub, const struct hub_wire *wire, struct hub_time time)
{
    uint64_t next_ms = INT64_MAX;
    struct dlist *link;

    lock_take(&hub->lock);
    late_note_writes(hub, time.now_ms);
    /* A ring that is founded again counts from the start. */
    if (hub->primary.until_ms == 0)
        hub->primary.until_ms = time.now_ms + FEED_LEASE_MS + FEED_SILENCE_MS;
    if (time.now_ms > hub->primary.until_ms)
        hub->primary.generation = hub->primary.tenure = 0;
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);
        int64_t now_ms = time.now_ms;

        if (now_ms - STALL_MS > hub->ship_ms) peer->excused_ms = now_ms;
        if (!keep_lease(hub, peer, time)) continue;
        next_ms = min_u64(next_ms, (uint64_t)watch_silence(hub, peer, now_ms));
        next_ms = min_u64(next_ms, (uint64_t)ship_to(hub, peer, wire, now_ms));
        next_ms = min_u64(next_ms, (uint64_t)arrival_ship(hub, peer, now_ms));
    }
    next_ms = min_u64(next_ms, (uint64_t)debts_review(hub, time.now_ms));
    hub->ship_ms = (int64_t)next_ms;
    update_signals(hub);
    atomic_store(&hub->signals->must_ship, false);
    lock_drop(&hub->lock);
    return (int64_t)next_ms;
}
