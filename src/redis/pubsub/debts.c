/*
 * Let a node's next run report the messages that died with this one.
 *
 * A publisher does not wait for a slow, unreachable or distant peer. That peer
 * cannot tell what it missed if the sender then dies. So before such a reply,
 * the sender saves a debt to the peer in a file. The debt is settled when the
 * peer has acknowledged the feed up to there. A run that starts with a debt
 * begins that peer's feed with GAP_FORMER_RUN.
 *
 * The file has a bit for each node's number. No node has the number 0, so that
 * bit says whether messages are owed, or only keyspace events. A filter of the
 * messages' channels follows. All peers share it, and it grows until no message
 * is owed. So if a write of the file is torn, each sector still has the bits of
 * all acknowledged messages.
 */
#include "redis/pubsub/hub_state.h"

static_assert(HUB_DEBTS_BYTES * 8 == RING_NUMBERS, "a bit for each number");

enum { POLL_MS = 2 /* the thread that saves wakes no worker */ };

static bool
has_bit(const uint8_t *file, uint32_t number)
{
    return file[number / 8] >> number % 8 & 1;
}

/* Return until when this node knows all subscriptions that the peer has
 * confirmed. The peer confirms none without it before their feed is silent. */
static int64_t
trusted_until_ms(const struct hub_peer *peer)
{
    if (!feed_is_open(&peer->feed) || peer->seen_ticket == 0) return INT64_MIN;
    return feed_alive_ms(&peer->feed) + FEED_TRUST_MS;
}

static int64_t
awake_ms(const struct hub *hub)
{
    return atomic_load(&hub->signals->awake_ms);
}

static uint64_t
end_of(const struct hub *hub, const struct hub_peer *peer)
{
    return awake_ms(hub) < trusted_until_ms(peer) && !hub->waking.is_on
               ? hub_peer_end(peer)
               : HUB_DISCARDED;
}

/* ---- incurring ---- */

static void
incur(struct hub *hub, struct hub_peer *peer, enum debt_kind kind)
{
    struct peer_debt *debt = &peer->debt;

    if (!peer->is_member) return;
    debt->end = end_of(hub, peer);
    debt->incurred_ms = awake_ms(hub);
    if (debt->owed >= kind) return;
    debt->owed = kind;
    atomic_store(&hub->signals->must_save, true);
    hub_open_feeds(hub);
    hub_route_ship_soon(hub);
}

static void
add_channel(struct hub *hub, struct bytes name, bool is_prefix)
{
    if (!channel_filter_add(&hub->debts.channels, name, is_prefix)) return;
    hub->debts.has_grown = true;
    atomic_store(&hub->signals->must_save, true);
    hub_route_ship_soon(hub);
}

/* The marks of loss.c show the topics of a new debt. debts_note_message() adds
 * those of later messages. */
void
debts_incur(struct hub *hub, struct hub_peer *peer)
{
    struct peer_debt *debt = &peer->debt;
    bool is_new = peer->is_member && debt->owed != DEBT_MESSAGES;
    struct dlist *link;

    incur(hub, peer, DEBT_MESSAGES);
    if (!is_new) return;
    /* The file may still have an earlier debt, with other channels. */
    if (debt->saving == DEBT_MESSAGES) debt->saving = DEBT_EVENTS;
    if (debt->saved == DEBT_MESSAGES) debt->saved = DEBT_EVENTS;
    DLIST_FOR(link, &peer->interests.interests) {
        const struct interest *interest = INTEREST_IN_HOLDER(link);
        const struct topic *topic = interest->topic;

        if (topic->kind < TOPIC_PREFIX && interest->mark > peer->feed.acked)
            add_channel(hub, hub_literal_head(topic),
                        topic->kind == TOPIC_PATTERN);
    }
}

void
debts_note_message(struct hub *hub, const struct hub_peer *peer,
                   struct bytes channel)
{
    if (peer->debt.owed == DEBT_MESSAGES) add_channel(hub, channel, false);
}

void
debts_incur_message(struct hub *hub, struct hub_peer *peer,
                    struct bytes channel, struct hub_receipt *receipt)
{
    debts_incur(hub, peer);
    debts_note_message(hub, peer, channel);
    if (!debts_delay_replies(hub, peer, hub->item_serial)) return;
    receipt->serial = hub->item_serial;
    receipt->peers |= hub_peer_bit(peer);
}

void
debts_incur_unknown(struct hub *hub, struct bytes channel,
                    struct hub_receipt *receipt)
{
    int64_t now_ms = awake_ms(hub);
    struct dlist *link;

    if (LIKELY(now_ms < hub->debts.trusted_until_ms) && !hub->waking.is_on)
        return;
    DLIST_FOR(link, &hub->peers) {
        if (hub->waking.is_on || now_ms >= trusted_until_ms(PEER_OF(link)))
            debts_incur_message(hub, PEER_OF(link), channel, receipt);
    }
}

void
debts_update_trust(struct hub *hub)
{
    int64_t until_ms = INT64_MAX;
    struct dlist *link;

    DLIST_FOR(link, &hub->peers) {
        const struct hub_peer *peer = PEER_OF(link);

        if (peer->is_member && trusted_until_ms(peer) < until_ms)
            until_ms = trusted_until_ms(peer);
    }
    hub->debts.trusted_until_ms = until_ms;
}

/* No write waits for the file, so this debt is incurred ahead of any event. */
static bool
may_miss_events(const struct hub *hub, const struct hub_peer *peer)
{
    if (!hub_has_events(hub) || hub->waking.is_on || hub->is_closed)
        return false;
    return peer->reach != HUB_REACHABLE || peer->is_late ||
           (peer->seen_ticket != 0 && awake_ms(hub) >= trusted_until_ms(peer));
}

/* ---- settling ---- */

static bool
is_paid(const struct hub_peer *peer)
{
    return !peer->is_member || peer->feed.acked >= peer->debt.end;
}

static void
settle(struct hub *hub, struct hub_peer *peer)
{
    if (peer->debt.owed == DEBT_NONE) return;
    peer->debt.owed = DEBT_NONE;
    atomic_store(&hub->signals->must_save, true);
    arrival_wake(hub);
}

/* Every message to another data centre is a debt, so a short pause between two
 * must not cost two writes of the file. */
static int64_t
review(struct hub *hub, struct hub_peer *peer, int64_t now_ms)
{
    struct peer_debt *debt = &peer->debt;
    int64_t quiet_ms = peer->is_far ? FEED_LEASE_MS : FEED_HEARTBEAT_MS;

    if (peer->acked_ticket != 0) debt->inherited = DEBT_NONE;
    if (may_miss_events(hub, peer)) incur(hub, peer, DEBT_EVENTS);
    if (debt->owed == DEBT_NONE) return INT64_MAX;
    if (debt->end == HUB_DISCARDED) debt->end = end_of(hub, peer);
    if (is_paid(peer) && now_ms >= debt->incurred_ms + quiet_ms)
        settle(hub, peer);
    return debt->saved < debt->owed || hub->debts.has_grown ||
                   hub->debts.is_saving_growth
               ? now_ms + POLL_MS
               : INT64_MAX;
}

int64_t
debts_review(struct hub *hub, int64_t now_ms)
{
    uint64_t next_ms = INT64_MAX;
    struct dlist *link;

    if (hub->is_joining) return INT64_MAX;
    if (hub_has_events(hub) && !dlist_is_empty(&hub->peers))
        hub_open_feeds(hub);
    DLIST_FOR(link, &hub->peers)
        next_ms =
            min_u64(next_ms, (uint64_t)review(hub, PEER_OF(link), now_ms));
    return (int64_t)next_ms;
}

void
hub_settle_debts(struct hub *hub)
{
    struct dlist *link;

    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->peers) {
        if (!hub->is_joining && is_paid(PEER_OF(link)))
            settle(hub, PEER_OF(link));
    }
    lock_drop(&hub->lock);
}

/* ---- the file ---- */

void
hub_load_debts(struct hub *hub, struct bytes file)
{
    struct hub_debts_file *former = &hub->debts.former;

    if (file.size == 0) return;
    lock_take(&hub->lock);
    ASSERT(dlist_is_empty(&hub->peers));
    memset(former, 0xff, sizeof(*former));
    if (file.size == sizeof(*former)) memcpy(former, file.data, file.size);
    if (has_bit(former->nodes, 0)) hub->debts.channels = former->channels;
    for (size_t i = 0; i < HUB_DEBTS_BYTES; i++) {
        if (former->nodes[i] != 0) hub_open_feeds(hub);
    }
    lock_drop(&hub->lock);
}

/* A node that has joined behind a partition is not known here. So while there
 * is any debt, the file names all other numbers too. */
bool
hub_begin_saving_debts(struct hub *hub, struct hub_debts_file *file)
{
    uint8_t *nodes = file->nodes;
    enum debt_kind most = DEBT_NONE;
    struct dlist *link;

    if (!atomic_exchange(&hub->signals->must_save, false)) return false;
    memset(nodes, 0xff, HUB_DEBTS_BYTES);
    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);
        struct peer_debt *debt = &peer->debt;

        debt->saving = debt->owed;
        if (debt->saved > debt->saving) debt->saved = debt->saving;
        if (debt->owed > most) most = debt->owed;
        if (debt->owed == DEBT_NONE && peer->is_member)
            nodes[peer->node / 8] &= (uint8_t) ~(1U << peer->node % 8);
    }
    if (most == DEBT_NONE) memset(nodes, 0, HUB_DEBTS_BYTES);
    if (most == DEBT_EVENTS) nodes[0] &= (uint8_t)~1U;
    /* A later peer counts its inherited debt as saved. */
    for (size_t i = 0; i < HUB_DEBTS_BYTES; i++)
        hub->debts.former.nodes[i] &= nodes[i];
    if (most != DEBT_MESSAGES) hub->debts.channels = (struct channel_filter){0};
    file->channels = hub->debts.channels;
    hub->debts.is_saving_growth = hub->debts.has_grown;
    hub->debts.has_grown = false;
    hub->debts.saving_serial = hub->item_serial;
    lock_drop(&hub->lock);
    return true;
}

void
hub_end_saving_debts(struct hub *hub)
{
    struct dlist *link;

    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->peers)
        PEER_OF(link)->debt.saved = PEER_OF(link)->debt.saving;
    hub->debts.is_saving_growth = false;
    hub->debts.saved_serial = hub->debts.saving_serial;
    arrival_wake(hub);
    lock_drop(&hub->lock);
}

struct peer_debt
debts_inherit(const struct hub *hub, uint32_t node)
{
    enum debt_kind kind =
        has_bit(hub->debts.former.nodes, 0) ? DEBT_MESSAGES : DEBT_EVENTS;

    if (!has_bit(hub->debts.former.nodes, node)) kind = DEBT_NONE;
    return (struct peer_debt){.owed = kind,
                              .saving = kind,
                              .saved = kind,
                              .inherited = kind,
                              .end = HUB_DISCARDED};
}
