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
    struct dlist *link, *next;

    peer->gap_end = peer->gap_end > acked ? HUB_DISCARDED : 0;
    DLIST_FOR_SAFE(link, next, &peer->interests.interests) {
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
    struct dlist *link;

    DLIST_FOR(link, &peer->interests.interests) {
        struct interest *interest = INTEREST_IN_HOLDER(link);
        struct item loss = loss_of(interest->topic, 0);

        if (interest->mark != HUB_DISCARDED && peer->gap_end != HUB_DISCARDED)
            continue;
        hub_route_to_peer(hub, peer, &loss);
        interest->mark = hub_peer_end(peer);
    }
    peer->gap_end = 0;
}

void
loss_drop_stale(struct hub *hub, struct hub_peer *peer)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &peer->interests.interests) {
        if (INTEREST_IN_HOLDER(link)->count == 0)
            topics_remove(&hub->topics, INTEREST_IN_HOLDER(link));
    }
    hub_route_update_listening(hub);
}

void
loss_close_topic(struct hub *hub, const struct topic *topic, uint64_t first,
                 uint64_t last)
{
    struct item loss;

    if (topic == NULL || topic->kind >= TOPIC_PREFIX) return;
    loss = loss_of(topic, last);
    loss.client = first;
    for (uint32_t i = 0; i < hub->worker_count; i++) {
        struct interest *interest =
            topics_interest(&hub->topics, topic, &hub->workers[i].interests);

        if (interest != NULL && !hub_route_to_worker(hub, i, &loss))
            interest->mark = HUB_DISCARDED;
    }
}

const struct topic *
loss_topic_of(const struct hub *hub, const struct item *item)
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
    loss_close_topic(hub, loss_topic_of(hub, loss), 0, peer->opened_ticket);
}

/* A failover can repeat its report for each of many writes. */
void
loss_close(struct hub *hub, enum gap_scope scope, uint64_t first, uint64_t last)
{
    uint64_t *closed = &hub->closed_tickets[scope - GAP_ANY_EVENT];
    struct dlist *link;

    if (last <= *closed || (scope == GAP_ANY_EVENT && !hub_has_events(hub)))
        return;
    if (first == 0) *closed = last;
    for (uint32_t kind = 0; kind < TOPIC_PREFIX; kind++) {
        DLIST_FOR(link, &hub->topics.kinds[kind]) {
            if (scope == GAP_ANY_TOPIC || hub_may_match_event(TOPIC_OF(link)))
                loss_close_topic(hub, TOPIC_OF(link), first, last);
        }
    }
}

void
loss_close_matching(struct hub *hub, const struct channel_filter *filter,
                    uint64_t last)
{
    struct dlist *link;

    for (uint32_t kind = 0; kind < TOPIC_PREFIX; kind++) {
        DLIST_FOR(link, &hub->topics.kinds[kind]) {
            if (channel_filter_has(filter, hub_literal_head(TOPIC_OF(link)),
                                   kind == TOPIC_PATTERN))
                loss_close_topic(hub, TOPIC_OF(link), 0, last);
        }
    }
}

bool
loss_report_overflow(struct hub_worker *worker)
{
    struct dlist *link;

    DLIST_FOR(link, &worker->interests.interests) {
        struct interest *interest = INTEREST_IN_HOLDER(link);
        struct item loss = loss_of(interest->topic, UINT64_MAX);

        if (interest->mark != HUB_DISCARDED) continue;
        if (!item_put(&worker->queue, &loss)) return false;
        interest->mark = 0;
    }
    return true;
}
