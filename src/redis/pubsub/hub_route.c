/*
 * A worker gets an item for each topic that matches, so that it need not match
 * patterns again. A peer gets the item once, and routes it to its own workers.
 */
#include "redis/pubsub/hub_state.h"

#include "base/err.h"
#include "base/glob.h"
#include "base/memory.h"
#include "base/number.h"

/* ---- queues and feeds ---- */

struct hub_peer *
hub_add_peer(struct hub *hub, uint32_t node, struct hub_time time)
{
    struct hub_peer *peer = hub->by_node[node];

    if (peer != NULL) return peer;
    peer = hub->by_node[node] = mem_must_zero(sizeof(*peer));
    peer->node = node;
    peer->is_new = true;
    peer->debt = debts_inherit(hub, node);
    holder_init(&peer->interests, true);
    dlist_append(&hub->peers, &peer->in_hub);
    feed_restart(&peer->feed, time.now_ms, time.wall_us);
    return peer;
}

bool
hub_route_to_worker(struct hub *hub, uint32_t worker, const struct item *item)
{
    struct hub_worker *to = &hub->workers[worker];
    bool fits = to->queue.used <= HUB_HARD_BYTES && item_put(&to->queue, item);

    to->has_overflowed |= !fits;
    hub_route_wake(hub, worker);
    return fits;
}

void
hub_route_to_peer(struct hub *hub, struct hub_peer *peer,
                  const struct item *item)
{
    struct feed *feed = &peer->feed;
    struct buf *head = &hub->head;

    if (!feed_is_open(feed) || peer->is_broken) return;
    head->used = 0;
    peer->is_broken =
        feed_backlog(feed) > HUB_HARD_BYTES + peer->snapshot_bytes ||
        !item_put_head(head, item);
    if (head->used + item->data.size > feed_room(feed))
        feed_budget_make_room(hub, peer, head->used + item->data.size);
    peer->is_broken = peer->is_broken || !feed_append(feed, buf_bytes(head)) ||
                      !feed_append(feed, item->data);
    if (head->room > FEED_PACKET_BYTES) buf_deinit(head);
    hub_route_ship_soon(hub);
}

void
hub_route_to_peers(struct hub *hub, const struct item *item)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->peers)
        hub_route_to_peer(hub, PEER_OF(link), item);
}

/* An unreachable peer counts too, until its feed is silent: it may only have
 * stalled. */
bool
hub_route_is_congested(const struct hub_peer *peer)
{
    return !peer->is_closing && !hub_peer_is_silent(peer) &&
           (peer->is_busy || feed_backlog(&peer->feed) > HUB_SOFT_BYTES);
}

bool
hub_route_has_full_queue(const struct hub *hub)
{
    uint32_t i;

    for (i = 0; i < hub->worker_count; i++) {
        if (hub->workers[i].queue.used > HUB_SOFT_BYTES) return true;
    }
    return false;
}

void
hub_route_update_listening(struct hub *hub)
{
    const uint64_t *counts = hub->topics.topic_counts;
    uint32_t listening = 0;

    if (counts[TOPIC_CHANNEL] + counts[TOPIC_PATTERN] > 0 &&
        hub_has_events(hub))
        listening = hub->events;
    if (counts[TOPIC_PREFIX] + counts[TOPIC_ANY_KEY] > 0)
        listening |= HUB_TRACKING;
    if (atomic_load(&hub->signals->listening) != listening)
        atomic_store(&hub->signals->listening, listening);
}

/* ---- topics ---- */

static struct hub_peer *
peer_of(const struct interest *interest)
{
    return CONTAINER_OF(interest->holder, struct hub_peer, interests);
}

uint64_t
hub_route_count(const struct topic *topic, bool is_local)
{
    struct dlist *link;
    uint64_t count = 0;

    if (topic == NULL) return 0;
    DLIST_FOR(link, &topic->interests) {
        const struct interest *interest = INTEREST_IN_TOPIC(link);

        if (!interest->holder->is_remote ||
            (!is_local && hub_peer_is_present(peer_of(interest))))
            count += interest->count;
    }
    return count;
}

struct delivery {
    const struct item *item;
    const struct hub_route *route;
    struct hub_sent *sent;
    bool is_awaited; /* a message, and not that of an event */
    /* Of a message that is dropped, or an ITEM_GAP: the last ticket of the
     * subscriptions that lose it. */
    uint64_t ticket;
};

static void
deliver_to_peer(struct hub *hub, struct hub_peer *peer,
                const struct delivery *delivery)
{
    const struct item *item = delivery->item;
    /* When a silence ends, one flush replaces its invalidations. */
    bool is_skipped =
        item->type == ITEM_INVALIDATE &&
        (peer->node == delivery->route->skip_node || hub_peer_is_silent(peer));

    if (delivery->route->is_local || is_skipped ||
        peer->last_item == hub->item_serial)
        return;
    peer->last_item = hub->item_serial;
    hub_route_to_peer(hub, peer, item);
    if (delivery->is_awaited && item->number != 0 && feed_is_open(&peer->feed))
        peer->lane_end = hub_peer_end(peer);
    if (!delivery->is_awaited && feed_is_open(&peer->feed) &&
        (item->type == ITEM_MESSAGE || item->type == ITEM_GAP))
        peer->event_end = hub_peer_end(peer);
    if (delivery->is_awaited)
        arrival_mark(hub, peer, item->name, &delivery->sent->receipt);
    delivery->sent->is_congested |= hub_route_is_congested(peer);
}

static void
deliver_to_worker(struct hub *hub, struct interest *interest,
                  const struct delivery *delivery)
{
    const struct hub_worker *worker =
        CONTAINER_OF(interest->holder, struct hub_worker, interests);
    const struct topic *topic = interest->topic;
    struct item match = {.type = ITEM_MATCH,
                         .tag = (uint8_t)topic->kind,
                         .client = delivery->route->writer,
                         .topic = topic->name,
                         .name = delivery->item->name,
                         .data = delivery->item->data};

    if (topic->kind == TOPIC_ANY_KEY) return; /* hub->tracked says who */
    interest->topic->senders |= hub->sender;
    if (delivery->item->type == ITEM_GAP)
        match = (struct item){.type = ITEM_LOSS,
                              .tag = (uint8_t)topic->kind,
                              .number = delivery->ticket,
                              .name = topic->name};
    if (!hub_route_to_worker(hub, (uint32_t)(worker - hub->workers), &match) &&
        topic->kind != TOPIC_PREFIX)
        interest->mark = HUB_DISCARDED;
    delivery->sent->is_congested |= worker->queue.used > HUB_SOFT_BYTES;
}

static void
deliver(struct hub *hub, const struct topic *topic,
        const struct delivery *delivery)
{
    struct dlist *link;

    if (topic == NULL) return;
    DLIST_FOR(link, &topic->interests) {
        struct interest *interest = INTEREST_IN_TOPIC(link);
        bool is_remote = interest->holder->is_remote;

        if (is_remote) {
            deliver_to_peer(hub, peer_of(interest), delivery);
            if (!delivery->route->is_local)
                interest->mark = hub_peer_end(peer_of(interest));
        } else {
            deliver_to_worker(hub, interest, delivery);
        }
        if (!is_remote || hub_peer_is_present(peer_of(interest)))
            delivery->sent->receivers += interest->count;
    }
}

/* ---- messages and events ---- */

static bool
is_outdated(const struct hub *hub, const struct item *item)
{
    return item->client != hub->primary.generation
               ? item->client < hub->primary.generation
               : item->number < hub->primary.tenure;
}

static void
set_primary(struct hub *hub, uint64_t generation, uint64_t tenure)
{
    if (generation != hub->primary.generation || tenure != hub->primary.tenure)
        hub->primary.ticket = hub->ticket;
    hub->primary.generation = generation;
    hub->primary.tenure = tenure;
    hub->primary.until_ms = 0;
}

static struct set_tenure *
set_tenure_of(struct hub *hub, const struct item *item)
{
    size_t index = bytes_little(item->topic.data, sizeof(uint16_t));

    while (hub->set_tenures.used <= index * sizeof(struct set_tenure))
        buf_must_add(&hub->set_tenures, &(struct set_tenure){0},
                     sizeof(struct set_tenure));
    return (struct set_tenure *)(void *)hub->set_tenures.data + index;
}

/* Two divided generations can both have sets at work, so neither outdates the
 * other. A ring that is founded again counts from the start. */
static bool
take_set_tenure(struct hub *hub, const struct item *item, uint64_t *ticket)
{
    struct set_tenure *set = set_tenure_of(hub, item);
    int64_t now_ms = atomic_load(&hub->signals->awake_ms);

    if (item->client < hub->primary.generation && hub->primary.tenure != 0)
        return false;
    if (item->client >= hub->primary.generation)
        set_primary(hub, item->client, 0);
    if (item->client != set->generation || item->number > set->tenure ||
        now_ms > set->until_ms)
        *set = (struct set_tenure){item->client, item->number, hub->ticket, 0};
    *ticket = set->ticket;
    if (item->number < set->tenure) return false;
    set->until_ms = now_ms + FEED_LEASE_MS + FEED_SILENCE_MS;
    return true;
}

/* Return false if the item is outdated. Subscriptions up to `ticket` may then
 * have had a successor's messages. */
static bool
take_tenure(struct hub *hub, const struct item *item, uint64_t *ticket)
{
    *ticket = hub->primary.ticket;
    if (item->topic.size == sizeof(uint16_t))
        return take_set_tenure(hub, item, ticket);
    if (is_outdated(hub, item)) return false;
    set_primary(hub, item->client, item->number);
    return true;
}

/* Any node may have a subscriber that is not known yet. That chance is not
 * worth a congested feed, a debt to a lagging node, or a copy for each node
 * across the WAN. */
static void
spread_result(struct hub *hub, const struct delivery *delivery)
{
    const struct item *item = delivery->item;
    size_t size = item->name.size + item->data.size;
    struct dlist *link;

    results_keep(hub, item);
    if (delivery->route->is_local) return;
    DLIST_FOR(link, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);

        if (peer->last_item == hub->item_serial || !hub_peer_is_present(peer) ||
            peer->is_far || peer->is_busy || !feed_is_open(&peer->feed) ||
            feed_backlog(&peer->feed) + size > HUB_SOFT_BYTES / 2)
            continue;
        if (peer->is_lagging) {
            hub_route_to_peer(hub, peer, item);
        } else {
            deliver_to_peer(hub, peer, delivery);
        }
    }
}

static void
deliver_to_channel(struct hub *hub, const struct delivery *delivery)
{
    const struct item *item = delivery->item;
    enum topic_kind kind = item_kind(item);
    struct dlist *link;

    if (kind != TOPIC_CHANNEL && kind != TOPIC_SHARD) return;
    hub->item_serial++;
    if (!delivery->route->is_local) late_note_message(hub, item->name);
    deliver(hub, topics_find(&hub->topics, kind, item->name), delivery);
    if (delivery->is_awaited && !delivery->route->is_local)
        debts_incur_unknown(hub, item->name, &delivery->sent->receipt);
    if (kind == TOPIC_SHARD) return;
    DLIST_FOR(link, &hub->topics.kinds[TOPIC_PATTERN]) {
        if (glob_match(TOPIC_OF(link)->name, item->name, false))
            deliver(hub, TOPIC_OF(link), delivery);
    }
    if (delivery->is_awaited && item->tag == MESSAGE_RESULT)
        spread_result(hub, delivery);
}

void
hub_route_gap(struct hub *hub, const struct item *gap, bool is_local,
              uint64_t ticket)
{
    const struct hub_route route = {.is_local = is_local};
    struct hub_sent sent = {0};

    deliver_to_channel(hub,
                       &(struct delivery){gap, &route, &sent, false, ticket});
}

static void
route_message(struct hub *hub, const struct delivery *delivery)
{
    const struct item *item = delivery->item;
    uint64_t ticket = delivery->ticket, overtaken;

    if (ticket == 0 && item->number != 0 &&
        !take_tenure(hub, item, &overtaken)) {
        hub->dropped++;
        ticket = overtaken;
    }
    if (ticket == 0) {
        deliver_to_channel(hub, delivery);
    } else {
        hub_route_gap(hub,
                      &(struct item){.type = ITEM_GAP,
                                     .tag = (uint8_t)item_kind(item),
                                     .number = GAP_DROPPED,
                                     .name = item->name},
                      delivery->route->is_local, ticket);
    }
}

/* Publish `payload` on <prefix><database>__:<suffix>. */
static void
publish_event(struct hub *hub, const struct delivery *delivery,
              struct bytes prefix, struct bytes suffix, struct bytes payload)
{
    struct item message = {.type = ITEM_MESSAGE, .data = payload};
    struct buf *channel = &hub->channel;
    char db[NUMBER_INT_ROOM];

    channel->used = 0;
    if (buf_reserve(channel, prefix.size + sizeof(db) + 3 + suffix.size) !=
        ERR_OK)
        return;
    buf_must_add(channel, prefix.data, prefix.size);
    buf_must_add(channel, db, number_format_int(db, delivery->item->tag));
    buf_must_add(channel, "__:", 3);
    buf_must_add(channel, suffix.data, suffix.size);
    message.name = buf_bytes(channel);
    route_message(hub,
                  &(struct delivery){&message, delivery->route, delivery->sent,
                                     false, delivery->ticket});
    if (channel->room > FEED_PACKET_BYTES) buf_deinit(channel);
}

static void
route_event(struct hub *hub, const struct delivery *delivery)
{
    const struct item *item = delivery->item;

    if (!(hub->events & item->number)) return;
    if (hub->events & EVENTS_KEYSPACE) {
        publish_event(hub, delivery, BYTES_LIT("__keyspace@"), item->name,
                      item->data);
    }
    if (hub->events & EVENTS_KEYEVENT) {
        publish_event(hub, delivery, BYTES_LIT("__keyevent@"), item->data,
                      item->name);
    }
}

void
hub_route_dropped(struct hub *hub, struct bytes items, uint32_t types)
{
    const struct hub_route route = {.types = types};
    struct hub_sent sent = {0};
    struct item item;
    const struct delivery delivery = {&item, &route, &sent, false, hub->ticket};

    while (item_read(&items, &item) == ITEM_READ) {
        if (item.type == ITEM_EVENT) route_event(hub, &delivery);
        if (item.type == ITEM_MESSAGE && (types & ITEM_BIT(ITEM_MESSAGE)))
            route_message(hub, &delivery);
    }
}

/* ---- invalidations ---- */

/* A NOLOOP writer stays: it may have read the key again since its write. */
void
hub_route_invalidate(struct hub *hub, struct topic *key, uint64_t writer)
{
    struct dlist *head = &key->interests, *link = head->next;
    bool is_last = false;

    while (!is_last) { /* the last removal frees the head */
        struct interest *interest = INTEREST_IN_TOPIC(link);
        const struct hub_reader *reader =
            CONTAINER_OF(interest->holder, struct hub_reader, keys);
        struct item notice = {.type = ITEM_NOTICE,
                              .tag = NOTICE_OWN_KEY,
                              .client = reader->client->id,
                              .name = key->name};

        link = link->next;
        is_last = link == head;
        if (atomic_load(&reader->skips_own) && reader->client->id == writer)
            continue;
        if (interest->mark >= reader->forgotten_below)
            hub_route_to_worker(hub, reader->client->worker, &notice);
        topics_remove(&hub->tracked, interest);
    }
}

static void
route_invalidation(struct hub *hub, const struct delivery *delivery)
{
    struct bytes name = delivery->item->name;
    struct topic *key = topics_find(&hub->tracked, TOPIC_KEY, name);
    struct dlist *link;

    hub->item_serial++;
    if (key != NULL) hub_route_invalidate(hub, key, delivery->route->writer);
    DLIST_FOR(link, &hub->topics.kinds[TOPIC_ANY_KEY])
        deliver(hub, TOPIC_OF(link), delivery);
    DLIST_FOR(link, &hub->topics.kinds[TOPIC_PREFIX]) {
        struct bytes prefix = TOPIC_OF(link)->name;

        if (prefix.size <= name.size &&
            bytes_equal(prefix, bytes_of(name.data, prefix.size)))
            deliver(hub, TOPIC_OF(link), delivery);
    }
}

bool
hub_route_is_tracking(const struct topic_holder *holder)
{
    return holder->counts[TOPIC_PREFIX] + holder->counts[TOPIC_ANY_KEY] > 0;
}

static void
flush_workers(struct hub *hub, enum flush_cause cause, uint64_t ticket,
              struct bytes node)
{
    struct item flush = {.type = ITEM_FLUSH,
                         .tag = (uint8_t)cause,
                         .number = atomic_load(&hub->signals->confirmed),
                         .client = ticket,
                         .data = node};
    uint32_t i;

    for (i = 0; i < hub->worker_count; i++) {
        struct topic_holder *interests = &hub->workers[i].interests;

        if (hub_route_is_tracking(interests) || cause == FLUSH_LOST)
            hub_route_to_worker(hub, i, &flush);
    }
}

void
hub_route_flush(struct hub *hub, enum flush_cause cause, uint64_t ticket)
{
    flush_workers(hub, cause, ticket, bytes_of(NULL, 0));
}

void
hub_route_flush_feed(struct hub *hub, enum flush_cause cause,
                     const struct hub_peer *peer)
{
    char node[sizeof(peer->node)];

    bytes_put_little(node, peer->node, sizeof(node));
    flush_workers(hub, cause, 0, bytes_of(node, sizeof(node)));
}

static void
route_flush(struct hub *hub, const struct delivery *delivery)
{
    struct dlist *link;

    if (delivery->item->tag > FLUSH_MISSED) return;
    hub_route_flush(hub, (enum flush_cause)delivery->item->tag, 0);
    hub->item_serial++;
    DLIST_FOR(link, &hub->peers) {
        if (hub_route_is_tracking(&PEER_OF(link)->interests))
            deliver_to_peer(hub, PEER_OF(link), delivery);
    }
}

struct hub_client *
hub_route_find_client(const struct hub *hub, uint64_t id)
{
    struct hash_link *link = hash_index_first(&hub->clients, hash_mix(id, 0));

    for (; link != NULL; link = hash_index_next(link)) {
        struct hub_client *client =
            CONTAINER_OF(link, struct hub_client, by_id);

        if (client->id == id) return client;
    }
    return NULL;
}

bool
hub_route_notice(struct hub *hub, const struct item *notice)
{
    const struct hub_client *client =
        hub_route_find_client(hub, notice->client);

    if (client != NULL) hub_route_to_worker(hub, client->worker, notice);
    return client != NULL;
}

void
hub_route_item(struct hub *hub, const struct item *item,
               const struct hub_route *route, struct hub_sent *sent)
{
    const struct delivery delivery = {item, route, sent,
                                      item->type == ITEM_MESSAGE, 0};

    if (item->type >= 32 || !(route->types & ITEM_BIT(item->type))) return;
    switch (item->type) {
    case ITEM_MESSAGE: route_message(hub, &delivery); break;
    case ITEM_TENURE:
        (void)take_tenure(hub, item, &(uint64_t){0});
        if (!route->is_local) hub_route_to_peers(hub, item);
        break;
    case ITEM_EVENT: route_event(hub, &delivery); break;
    case ITEM_INVALIDATE: route_invalidation(hub, &delivery); break;
    case ITEM_FLUSH: route_flush(hub, &delivery); break;
    default: break;
    }
}
