/*
 * Find the subscribers that have missed a message, so that their workers can
 * disconnect them.
 *
 * The mark of a peer's interest is the feed's offset behind its last message.
 * If the feed ends before that is acknowledged, or a message finds no feed, the
 * mark becomes HUB_DISCARDED. So the interests outlive their feed, with a count
 * of 0. The next feed begins with an ITEM_LOSS for each discarded mark.
 *
 * The interests of a worker get the same mark when its queue overflows.
 */
#include "redis/pubsub/hub_state.h"

#include "base/glob.h"

static struct item
loss_of(const struct topic *topic, uint64_t ticket)
{
    return (struct item){.type = ITEM_LOSS,
                         .tag = (uint8_t)topic->kind,
                         .number = ticket,
                         .name = topic->name};
}

/* Tracking clients flush instead, and those of a stopping node are gone. */
void
loss_note_end(struct hub *hub, struct hub_peer *peer, uint64_t acked)
{
    struct chain *link, *next;

    CHAIN_FOR_SAFE(link, next, &peer->interests.interests) {
        struct interest *interest = INTEREST_IN_HOLDER(link);

        interest->count = 0;
        interest->mark = interest->mark > acked ? HUB_DISCARDED : 0;
        if (interest->topic->kind >= TOPIC_PREFIX || peer->is_closing)
            topics_remove(&hub->topics, interest);
    }
    hub_route_update_listening(hub);
}

/* A report is marked like a message, because this feed can end too. */
void
loss_report(struct hub *hub, struct hub_peer *peer)
{
    struct chain *link;

    CHAIN_FOR(link, &peer->interests.interests) {
        struct interest *interest = INTEREST_IN_HOLDER(link);
        struct item loss = loss_of(interest->topic, 0);

        if (interest->mark != HUB_DISCARDED) continue;
        hub_route_to_peer(hub, peer, &loss);
        interest->mark = hub_peer_end(peer);
    }
}

void
loss_drop_stale(struct hub *hub, struct hub_peer *peer)
{
    struct chain *link, *next;

    CHAIN_FOR_SAFE(link, next, &peer->interests.interests) {
        if (INTEREST_IN_HOLDER(link)->count == 0)
            topics_remove(&hub->topics, INTEREST_IN_HOLDER(link));
    }
    hub_route_update_listening(hub);
}

static void
tell_workers(struct hub *hub, const struct topic *topic, uint64_t ticket)
{
    struct item loss;

    if (topic == NULL || topic->kind >= TOPIC_PREFIX) return;
    loss = loss_of(topic, ticket);
    for (uint32_t i = 0; i < hub->worker_count; i++) {
        struct interest *interest =
            topics_interest(&hub->topics, topic, &hub->workers[i].interests);

        if (interest != NULL && !hub_route_to_worker(hub, i, &loss))
            interest->mark = HUB_DISCARDED;
    }
}

static const struct topic *
topic_of(const struct hub *hub, const struct item *item)
{
    if (item->tag >= TOPIC_KINDS) return NULL;
    return topics_find(&hub->topics, (enum topic_kind)item->tag, item->name);
}

/* The loss ended when this feed started. A subscription that was not confirmed
 * by then, as on a node that has restarted, has missed nothing. */
void
loss_receive(struct hub *hub, const struct hub_peer *peer,
             const struct item *loss)
{
    tell_workers(hub, topic_of(hub, loss), peer->opened_ticket);
}

void
loss_note_outdated(struct hub_peer *peer, const struct item *message,
                   int64_t now_ms)
{
    struct item name = {
        .type = ITEM_MESSAGE, .tag = message->tag, .name = message->name};

    /* Without an ACK, the sender reports the loss. */
    peer->is_broken |= !item_put(&peer->outdated, &name);
    peer->outdated_ms = now_ms;
}

void
loss_report_outdated(struct hub *hub, struct hub_peer *peer)
{
    struct bytes rest = buf_bytes(&peer->outdated);
    struct item message;
    struct chain *link;

    while (item_read(&rest, &message) == ITEM_READ) {
        tell_workers(hub, topic_of(hub, &message), hub->primary.ticket);
        if (message.tag != TOPIC_CHANNEL) continue;
        CHAIN_FOR(link, &hub->topics.kinds[TOPIC_PATTERN]) {
            if (glob_match(TOPIC_OF(link)->name, message.name, false))
                tell_workers(hub, TOPIC_OF(link), hub->primary.ticket);
        }
    }
    buf_deinit(&peer->outdated);
}

bool
loss_report_overflow(struct hub_worker *worker)
{
    struct chain *link;

    CHAIN_FOR(link, &worker->interests.interests) {
        struct interest *interest = INTEREST_IN_HOLDER(link);
        struct item loss = loss_of(interest->topic, UINT64_MAX);

        if (interest->mark != HUB_DISCARDED) continue;
        if (!item_put(&worker->queue, &loss)) return false;
        interest->mark = 0;
    }
    return true;
}
