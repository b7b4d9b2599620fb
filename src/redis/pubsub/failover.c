/*
 * Disconnect the subscribers that a failed node may owe a message.
 *
 * A sender that lives reports its own losses, by topic (loss.c). A dead one
 * cannot before its next run (debts.c), so each hub judges from what it knew of
 * that node, and only for the topics on which it has published. A node that is
 * only silent is not judged, because it still has its messages. README has the
 * rules.
 */
#include "redis/pubsub/hub_state.h"

enum {
    RESEND_MS =
        10 * 1000, /* after an election, until its writes are answered */
};

/* Return true if the peer was a primary at that time, or later. */
static bool
has_led_since(const struct hub_peer *peer, int64_t since_ms)
{
    return peer->run.leads ||
           (peer->run.led_ms != 0 && peer->run.led_ms >= since_ms);
}

/* Return true if an item of that time was among the last that it sent. */
static bool
was_sending(const struct peer_run *run, int64_t item_ms)
{
    return item_ms != 0 && item_ms + FEED_SILENCE_MS > run->heard_ms;
}

/* Return the last ticket of the subscriptions that the peer may have served. */
static uint64_t
served_ticket(const struct hub *hub, const struct hub_peer *peer)
{
    return peer->run.reset_ticket != 0 ? peer->run.reset_ticket
                                       : atomic_load(&hub->signals->confirmed);
}

/* The same for the writes that it has run as a primary. */
static uint64_t
led_ticket(const struct hub *hub, const struct hub_peer *peer)
{
    return min_u64(served_ticket(hub, peer),
                   peer->run.leads ? UINT64_MAX : peer->run.replaced_ticket);
}

/* Return true if the peer may have answered a publisher without this node's
 * ACK.
 */
static bool
may_owe_messages(const struct hub_peer *peer)
{
    const struct peer_run *run = &peer->run;

    if (run->published_ms == 0) return false;
    if (run->is_stopping) return (run->flags & FEED_LAGGING) != 0;
    return (run->flags & (FEED_LAGGING | FEED_BEHIND)) ||
           run->reset_ticket == 0 ||
           (peer->is_far && was_sending(run, run->published_ms));
}

/* No write waits for its events to arrive. */
static bool
may_owe_events(const struct hub_peer *peer)
{
    const struct peer_run *run = &peer->run;

    if (run->is_stopping && !(run->flags & FEED_LAGGING)) return false;
    return has_led_since(peer, run->heard_ms - FEED_SILENCE_MS) ||
           was_sending(run, run->event_ms);
}

/* Its first events as a primary may have come before its debt was saved. */
static bool
may_have_led_unseen(const struct hub *hub, const struct hub_peer *peer)
{
    return !peer->run.is_stopping && hub->leaderless_ms >= peer->run.heard_ms;
}

/* Its debts cover the topics whose first message has not come. */
static void
close_its_topics(struct hub *hub, const struct hub_peer *peer)
{
    struct dlist *link;

    for (uint32_t kind = 0; kind < TOPIC_PREFIX; kind++) {
        DLIST_FOR(link, &hub->topics.kinds[kind]) {
            if (TOPIC_OF(link)->senders & failover_bit(peer))
                loss_close_topic(hub, TOPIC_OF(link), 0,
                                 served_ticket(hub, peer));
        }
    }
}

/* A bit that two peers share has to stay. */
static void
clear_its_topics(struct hub *hub, const struct hub_peer *peer)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        const struct hub_peer *other = PEER_OF(link);

        if (other != peer && other->is_member &&
            failover_bit(other) == failover_bit(peer))
            return;
    }
    for (uint32_t kind = 0; kind < TOPIC_PREFIX; kind++) {
        DLIST_FOR(link, &hub->topics.kinds[kind])
            TOPIC_OF(link)->senders &= ~failover_bit(peer);
    }
}

void
failover_bury(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    if (peer->run.is_buried || peer->run.heard_ms == 0) return;
    peer->run.is_buried = true;
    if (may_owe_messages(peer)) close_its_topics(hub, peer);
    if (may_owe_events(peer) || may_have_led_unseen(hub, peer))
        loss_close(hub, GAP_ANY_EVENT, 0, served_ticket(hub, peer));
    if (peer->run.overdue_ticket > peer->run.known_ticket)
        loss_close(hub, GAP_ANY_TOPIC, peer->run.known_ticket + 1,
                   peer->run.overdue_ticket);
    if (peer->run.is_stopping || !has_led_since(peer, now_ms - RESEND_MS))
        return;
    hub->failover.ticket = led_ticket(hub, peer);
    hub->failover.until_ms = now_ms + RESEND_MS;
}

void
failover_note_reach(struct hub *hub, struct hub_peer *peer,
                    const struct hub_member *member, int64_t now_ms)
{
    struct peer_run *run = &peer->run;

    if (member == NULL || member->is_gone) {
        /* One that leaves in good order is still running. */
        run->has_left |= peer->reach == HUB_REACHABLE;
        if (!peer->is_member || run->has_left) return;
        run->has_left = true;
        failover_bury(hub, peer, now_ms);
        /* No next run will report its debts. */
        if (!run->is_stopping)
            loss_close(hub, GAP_ANY_TOPIC, 0,
                       atomic_load(&hub->signals->confirmed));
    } else if (member->reach == HUB_REACHABLE) {
        if (peer->reach != HUB_REACHABLE && run->leads)
            run->returned_ms = now_ms;
    } else if (member->reach == HUB_SILENT && run->reset_ticket != 0) {
        failover_bury(hub, peer, now_ms);
    }
}

/* After a freeze of its own, this node cannot tell when the link broke. */
void
hub_note_reset(struct hub *hub, uint32_t node, int64_t now_ms)
{
    struct hub_peer *peer;

    lock_take(&hub->lock);
    peer = hub->by_node[node];
    if (peer != NULL && peer->reach == HUB_REACHABLE && !hub->waking.is_on) {
        peer->run.reset_ticket = hub->ticket;
        peer->run.reset_ms = now_ms;
    }
    lock_drop(&hub->lock);
}

void
failover_note_packet(struct hub_peer *peer, int64_t now_ms)
{
    struct peer_run *run = &peer->run;

    run->heard_ms = now_ms;
    /* Other links can still deliver just after a reset or a notice. */
    if (now_ms > run->reset_ms + FEED_HEARTBEAT_MS) {
        run->reset_ticket = 0;
        run->is_buried = false;
    }
    if (now_ms > run->stopping_ms + FEED_SILENCE_MS) run->is_stopping = false;
}

void
failover_note_expiry(struct hub *hub, const struct hub_peer *peer)
{
    if (!peer->run.is_buried && may_owe_events(peer) && !peer->run.leads &&
        peer->run.led_ms > peer->run.heard_ms &&
        was_sending(&peer->run, peer->run.event_ms))
        loss_close(hub, GAP_ANY_EVENT, 0, served_ticket(hub, peer));
}

void
failover_note_message(struct hub *hub, struct hub_peer *peer,
                      const struct item *message, int64_t now_ms)
{
    if (hub_is_event_channel(message->name)) {
        peer->run.event_ms = now_ms;
    } else {
        hub->sender = failover_bit(peer);
        peer->run.published_ms = now_ms;
        peer->run.has_lane |= message->number != 0;
    }
}

uint64_t
failover_ticket(const struct hub *hub, const struct hub_peer *sender,
                int64_t now_ms)
{
    uint64_t ticket =
        now_ms < hub->failover.until_ms ? hub->failover.ticket : 0;
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        const struct hub_peer *peer = PEER_OF(link);
        bool has_failed = !peer->run.is_stopping &&
                          (peer->reach != HUB_REACHABLE ||
                           (peer->run.returned_ms != 0 &&
                            now_ms < peer->run.returned_ms + FEED_SILENCE_MS));

        if (peer != sender && (has_failed || peer->run.is_old) &&
            has_led_since(peer, now_ms - RESEND_MS))
            ticket = max_u64(ticket, led_ticket(hub, peer));
    }
    return ticket;
}

void
hub_note_run(struct hub *hub, uint32_t node, struct hub_run run,
             struct hub_time time)
{
    struct hub_peer *peer;

    if (node >= RING_NUMBERS) return;
    lock_take(&hub->lock);
    peer = hub_add_peer(hub, node, time);
    /* Another worker may still be reading the former run's link. */
    if (run.nonce != peer->run.nonce && run.nonce != peer->run.former_nonce) {
        failover_bury(hub, peer, time.now_ms);
        if (peer->run.published_ms != 0) clear_its_topics(hub, peer);
        peer->run = (struct peer_run){
            .nonce = run.nonce,
            .former_nonce = peer->run.nonce,
            .leads = peer->run.leads,
            .known_ticket = atomic_load(&hub->signals->confirmed)};
    }
    if (run.nonce == peer->run.nonce) peer->run.is_old |= run.is_old;
    lock_drop(&hub->lock);
}

static bool
has_old_peer(const struct hub *hub)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        if (PEER_OF(link)->reach != HUB_SILENT && PEER_OF(link)->run.is_old)
            return true;
    }
    return false;
}

static void
note_replaced(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    peer->run.led_ms = now_ms;
    peer->run.replaced_ticket = hub->ticket;
    /* A successor of release 1.0 does not tell what it answers from the log. */
    if (peer->reach == HUB_REACHABLE || peer->run.is_stopping ||
        !(peer->run.is_old || has_old_peer(hub)))
        return;
    if (peer->run.has_lane) close_its_topics(hub, peer);
    loss_close(hub, GAP_ANY_EVENT, 0, served_ticket(hub, peer));
}

void
hub_set_primaries(struct hub *hub, const bool leads[], bool are_elected,
                  int64_t now_ms)
{
    struct dlist *link;

    lock_take(&hub->lock);
    late_note_writes(hub, now_ms);
    hub->leads = leads[hub->self];
    if (!are_elected || hub->leaderless_ms == INT64_MAX)
        hub->leaderless_ms = are_elected ? now_ms : INT64_MAX;
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);

        if (!are_elected && !leads[peer->node]) continue;
        if (peer->run.leads && !leads[peer->node])
            note_replaced(hub, peer, now_ms);
        peer->run.leads = leads[peer->node];
    }
    lock_drop(&hub->lock);
}
