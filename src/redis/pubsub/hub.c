/*
 * The hub's entry points for this node's own clients and commands.
 */
#include "redis/pubsub/hub_state.h"

#include "base/glob.h"
#include "base/memory.h"

enum { TRIM_KEYS = 10 * 1000, STALE_KEYS = 256 /* in one step */ };

/* Untrack so many keys of retired readers, and free those that have none left.
 */
static void
drain_retired(struct hub *hub, uint64_t budget)
{
    while (!dlist_is_empty(&hub->retired)) {
        struct hub_reader *reader =
            CONTAINER_OF(hub->retired.next, struct hub_reader, in_retired);
        struct dlist *keys = &reader->keys.interests;

        for (; budget > 0 && !dlist_is_empty(keys); budget--)
            topics_remove(&hub->tracked, INTEREST_IN_HOLDER(keys->next));
        if (!dlist_is_empty(keys)) return;
        dlist_remove(&reader->in_retired);
        mem_free(reader);
    }
}

struct hub *
hub_new(uint32_t worker_count, const uint8_t hash_seed[32],
        struct hub_signals *signals)
{
    struct hub *hub = mem_try_aligned(sizeof(*hub), 64);
    uint32_t i;

    ASSERT(hub != NULL && worker_count <= ARRAY_LEN(hub->workers));
    memset(hub, 0, sizeof(*hub));
    hash_key_init(&hub->key, hash_seed);
    hub->signals = signals;
    hub->worker_count = worker_count;
    hub->ticket = 1;
    hub->ship_ms = INT64_MAX;
    hub->feed_budget = UINT64_MAX;
    topics_init(&hub->topics, &hub->key);
    topics_init(&hub->tracked, &hub->key);
    dlist_init(&hub->peers);
    dlist_init(&hub->retired);
    dlist_init(&hub->lanes);
    dlist_init(&hub->publishing);
    dlist_init(&hub->results);
    for (i = 0; i < worker_count; i++)
        holder_init(&hub->workers[i].interests, false);
    atomic_store(&signals->confirmed, hub->ticket);
    atomic_store(&signals->is_synced, true);
    return hub;
}

void
hub_free(struct hub *hub)
{
    struct dlist *link, *next;
    uint32_t i;

    waking_end(hub);
    results_drop(hub, UINT64_MAX);
    drain_retired(hub, UINT64_MAX);
    DLIST_FOR_SAFE(link, next, &hub->peers) {
        struct hub_peer *peer = PEER_OF(link);

        topics_remove_holder(&hub->topics, &peer->interests);
        feed_deinit(&peer->feed);
        buf_deinit(&peer->marks);
        mem_free(peer);
    }
    ASSERT(dlist_is_empty(&hub->lanes) && hub->lane_bytes == 0);
    ASSERT(hub->topics.bytes + hub->tracked.bytes + hub->clients.count == 0);
    for (i = 0; i < hub->worker_count; i++)
        buf_deinit(&hub->workers[i].queue);
    buf_deinit(&hub->channel);
    buf_deinit(&hub->head);
    buf_deinit(&hub->setting);
    buf_deinit(&hub->pins);
    buf_deinit(&hub->set_tenures);
    mem_free(hub);
}

const struct hash_key *
hub_hash_key(const struct hub *hub)
{
    return &hub->key;
}

void
hub_read_events(struct hub *hub, const struct settings *settings)
{
    lock_take(&hub->lock);
    hub->events =
        (uint32_t)settings_int(settings, SETTING_NOTIFY_KEYSPACE_EVENTS);
    hub_route_update_listening(hub);
    lock_drop(&hub->lock);
}

/* ---- clients ---- */

void
hub_add_client(struct hub *hub, struct hub_client *client)
{
    lock_take(&hub->lock);
    hash_index_add(&hub->clients, &client->by_id, hash_mix(client->id, 0));
    lock_drop(&hub->lock);
}

void
hub_remove_client(struct hub *hub, const struct hub_client *client)
{
    lock_take(&hub->lock);
    hash_index_remove(&hub->clients, &client->by_id);
    lock_drop(&hub->lock);
}

struct hub_client *
hub_find_client(struct hub *hub, uint64_t id, uint32_t worker)
{
    struct hub_client *client;

    lock_take(&hub->lock);
    client = hub_route_find_client(hub, id);
    if (client != NULL && client->worker != worker) client = NULL;
    lock_drop(&hub->lock);
    return client;
}

/* ---- subscriptions ---- */

static void
change_interest(struct hub *hub, struct interest *interest, bool is_added)
{
    const struct topic *topic = interest->topic;
    struct item item = {.type = ITEM_INTEREST,
                        .tag = (uint8_t)topic->kind,
                        .name = topic->name};
    struct dlist *link;

    interest->count += is_added ? 1 : UINT64_MAX;
    item.number = hub_route_count(topic, true);
    if (is_added && item.number == 1) hub->local_topics[topic->kind]++;
    if (item.number == 0) hub->local_topics[topic->kind]--;
    DLIST_FOR(link, &hub->peers) {
        item.client = PEER_OF(link)->run.echo;
        hub_route_to_peer(hub, PEER_OF(link), &item);
    }
    if (interest->count == 0) topics_remove(&hub->topics, interest);
    hub_route_update_listening(hub);
}

uint64_t
hub_subscribe(struct hub *hub, uint32_t worker, enum topic_kind kind,
              struct bytes name)
{
    struct interest *interest;
    uint64_t ticket = 0;

    hub_activate(hub);
    lock_take(&hub->lock);
    interest =
        topics_add(&hub->topics, kind, name, &hub->workers[worker].interests);
    if (interest != NULL) {
        change_interest(hub, interest, true);
        ticket = ++hub->ticket;
    }
    lock_drop(&hub->lock);
    return ticket;
}

void
hub_unsubscribe(struct hub *hub, uint32_t worker, enum topic_kind kind,
                struct bytes name)
{
    struct interest *interest;

    lock_take(&hub->lock);
    interest =
        topics_interest(&hub->topics, topics_find(&hub->topics, kind, name),
                        &hub->workers[worker].interests);
    ASSERT(interest != NULL);
    change_interest(hub, interest, false);
    lock_drop(&hub->lock);
}

uint64_t
hub_ticket(struct hub *hub, uint32_t worker)
{
    uint64_t ticket = 0;

    lock_take(&hub->lock);
    if (hub->is_joining || !dlist_is_empty(&hub->peers)) {
        ticket = hub->workers[worker].ticket = ++hub->ticket;
        hub->is_active = true;
        hub_route_ship_soon(hub);
    }
    lock_drop(&hub->lock);
    return ticket;
}

/* ---- tracked keys ---- */

static void
trim(struct hub *hub, uint64_t most, uint32_t budget)
{
    struct topics *tracked = &hub->tracked;

    /* These make room too, and cost no client its cached key. */
    if (!dlist_is_empty(&hub->retired)) {
        drain_retired(hub, budget);
        return;
    }
    for (; budget > 0 && most > 0 && tracked->topic_counts[TOPIC_KEY] > most;
         budget--)
        hub_route_invalidate(hub, TOPIC_OF(tracked->kinds[TOPIC_KEY].next), 0);
}

void
hub_track(struct hub *hub, struct hub_reader *reader, struct bytes key,
          uint64_t most)
{
    struct item notice = {.type = ITEM_NOTICE,
                          .tag = NOTICE_OWN_KEY,
                          .client = reader->client->id,
                          .name = key};
    struct interest *interest;

    lock_take(&hub->lock);
    interest = topics_add(&hub->tracked, TOPIC_KEY, key, &reader->keys);
    if (interest == NULL) {
        hub_route_to_worker(hub, reader->client->worker, &notice);
        most = hub->tracked.topic_counts[TOPIC_KEY] - 1;
    } else if (interest->count == 0 ||
               interest->mark < reader->forgotten_below) {
        /* The stale keys must stay at the front. */
        interest->count = 1;
        interest->mark = reader->epoch;
        dlist_remove(&interest->in_holder);
        dlist_append(&reader->keys.interests, &interest->in_holder);
    }
    trim(hub, most, 2);
    lock_drop(&hub->lock);
}

struct hub_reader *
hub_reader_new(const struct hub_client *client)
{
    struct hub_reader *reader = mem_must_zero(sizeof(*reader));

    reader->client = client;
    holder_init(&reader->keys, false);
    return reader;
}

void
hub_reader_free(struct hub *hub, struct hub_reader *reader)
{
    static const struct hub_client nobody;

    lock_take(&hub->lock);
    reader->client = &nobody;
    reader->skips_own = false;
    reader->forgotten_below = ++reader->epoch;
    dlist_insert_after(&hub->retired, &reader->in_retired);
    drain_retired(hub, min_u64(reader->keys.counts[TOPIC_KEY], TRIM_KEYS));
    lock_drop(&hub->lock);
}

void
hub_make_stale(struct hub *hub, struct hub_reader *reader, bool are_forgotten)
{
    lock_take(&hub->lock);
    reader->epoch++;
    if (are_forgotten) reader->forgotten_below = reader->epoch;
    lock_drop(&hub->lock);
}

static enum hub_stale
take_one_stale(struct hub *hub, struct hub_reader *reader, struct buf *notices,
               size_t bytes)
{
    struct item notice = {.type = ITEM_NOTICE, .tag = NOTICE_OWN_KEY};
    struct interest *oldest;

    if (dlist_is_empty(&reader->keys.interests)) return HUB_STALE_NONE;
    oldest = INTEREST_IN_HOLDER(reader->keys.interests.next);
    if (oldest->mark == reader->epoch) return HUB_STALE_NONE;
    notice.name = oldest->topic->name;
    if (oldest->mark >= reader->forgotten_below &&
        (notices->used >= bytes || !item_put(notices, &notice)))
        return HUB_STALE_WAITING;
    topics_remove(&hub->tracked, oldest);
    return HUB_STALE_MORE;
}

enum hub_stale
hub_take_stale(struct hub *hub, struct hub_reader *reader, struct buf *notices,
               size_t bytes)
{
    enum hub_stale left = HUB_STALE_MORE;

    lock_take(&hub->lock);
    for (uint32_t i = 0; i < STALE_KEYS && left == HUB_STALE_MORE; i++)
        left = take_one_stale(hub, reader, notices, bytes);
    lock_drop(&hub->lock);
    return left;
}

void
hub_trim_tracked(struct hub *hub, uint64_t most)
{
    lock_take(&hub->lock);
    trim(hub, most, TRIM_KEYS);
    lock_drop(&hub->lock);
}

/* ---- queries ---- */

uint64_t
hub_subscribers(struct hub *hub, enum topic_kind kind, struct bytes name,
                bool is_local)
{
    uint64_t count;

    lock_take(&hub->lock);
    count = hub_route_count(topics_find(&hub->topics, kind, name), is_local);
    lock_drop(&hub->lock);
    return count;
}

uint64_t
hub_receivers(struct hub *hub, enum topic_kind kind, struct bytes channel)
{
    uint64_t count = hub_subscribers(hub, kind, channel, false);
    struct dlist *link;

    if (kind != TOPIC_CHANNEL) return count;
    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->topics.kinds[TOPIC_PATTERN]) {
        if (glob_match(TOPIC_OF(link)->name, channel, false))
            count += hub_route_count(TOPIC_OF(link), false);
    }
    lock_drop(&hub->lock);
    return count;
}

bool
hub_may_be_heard(struct hub *hub, enum topic_kind kind, struct bytes channel)
{
    struct dlist *link;
    struct hub_receipt unsaved = {0};
    bool is_unknown, has_topic;

    lock_take(&hub->lock);
    hub->item_serial++;
    debts_incur_unknown(hub, channel, &unsaved);
    is_unknown = hub->is_joining || unsaved.peers != 0;
    DLIST_FOR(link, &hub->peers)
        is_unknown |= PEER_OF(link)->reach != HUB_SILENT &&
                      PEER_OF(link)->seen_ticket == 0;
    has_topic = topics_find(&hub->topics, kind, channel) != NULL;
    DLIST_FOR(link, &hub->topics.kinds[TOPIC_PATTERN])
        has_topic |= kind == TOPIC_CHANNEL &&
                     glob_match(TOPIC_OF(link)->name, channel, false);
    if (!is_unknown && !has_topic) late_note_message(hub, channel);
    lock_drop(&hub->lock);
    return is_unknown || has_topic;
}

uint64_t
hub_list(struct hub *hub, enum topic_kind kind, bool is_local,
         void (*visit)(void *self, struct bytes name), void *self)
{
    struct dlist *link;
    uint64_t count = 0;

    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->topics.kinds[kind]) {
        if (hub_route_count(TOPIC_OF(link), is_local) == 0) continue;
        count++;
        if (visit != NULL) visit(self, TOPIC_OF(link)->name);
    }
    lock_drop(&hub->lock);
    return count;
}

void
hub_stats(struct hub *hub, struct hub_stats *stats)
{
    lock_take(&hub->lock);
    memcpy(stats->topics, hub->local_topics, sizeof(stats->topics));
    stats->topics[TOPIC_KEY] = hub->tracked.topic_counts[TOPIC_KEY];
    stats->tracked_items = hub->tracked.interest_counts[TOPIC_KEY];
    stats->feeds_interrupted = hub->feeds_interrupted;
    stats->feeds_lost = hub->feeds_lost;
    stats->loss_disconnections = hub->loss_disconnections;
    lock_drop(&hub->lock);
}

void
hub_note_disconnections(struct hub *hub, uint64_t count)
{
    lock_take(&hub->lock);
    hub->loss_disconnections += count;
    lock_drop(&hub->lock);
}

/* ---- sending ---- */

static struct hub_sent
send_one(struct hub *hub, const struct item *item)
{
    const struct hub_route route = {.types = UINT32_MAX};
    struct hub_sent sent = {0};

    lock_take(&hub->lock);
    hub_route_item(hub, item, &route, &sent);
    lock_drop(&hub->lock);
    return sent;
}

struct hub_sent
hub_publish(struct hub *hub, enum topic_kind kind, struct bytes channel,
            struct bytes payload)
{
    return send_one(hub, &(struct item){.type = ITEM_MESSAGE,
                                        .tag = (uint8_t)kind,
                                        .name = channel,
                                        .data = payload});
}

void
hub_send_one(struct hub *hub, const struct item *item)
{
    (void)send_one(hub, item);
}

struct hub_sent
hub_send(struct hub *hub, struct bytes items, struct hub_route route)
{
    struct hub_sent sent = {0};
    struct item item;

    lock_take(&hub->lock);
    while (item_read(&items, &item) == ITEM_READ) {
        if (UNLIKELY(hub->waking.is_on) && waking_delays(hub, &item, &route)) {
            sent.is_congested = true; /* so that its successors wait too */
            if (item.type != ITEM_MESSAGE) continue;
            hub->item_serial++;
            debts_incur_unknown(hub, item.name, &sent.receipt);
        } else {
            hub_route_item(hub, &item, &route, &sent);
        }
    }
    lock_drop(&hub->lock);
    return sent;
}

static struct hub_peer *
find_peer(const struct hub *hub, uint64_t node)
{
    return node < RING_NUMBERS && node != hub->self ? hub->by_node[node] : NULL;
}

bool
hub_notify(struct hub *hub, const struct item *notice)
{
    struct hub_peer *peer;
    bool is_here;

    lock_take(&hub->lock);
    peer = find_peer(hub, (notice->client >> HUB_CLIENT_ID_BITS) + 1);
    if (peer != NULL && peer->reach == HUB_SILENT && !feed_is_open(&peer->feed))
        peer = NULL;
    is_here = hub_route_notice(hub, notice);
    if (!is_here && peer != NULL) hub_route_to_peer(hub, peer, notice);
    lock_drop(&hub->lock);
    return is_here || peer != NULL;
}

void
hub_flush_node(struct hub *hub, uint32_t node)
{
    const struct item flush = {.type = ITEM_FLUSH, .tag = FLUSH_MISSED};
    struct hub_peer *peer;

    lock_take(&hub->lock);
    peer = find_peer(hub, node);
    if (peer != NULL) hub_route_to_peer(hub, peer, &flush);
    lock_drop(&hub->lock);
}

void
hub_announce(struct hub *hub, struct bytes line)
{
    const struct item item = {.type = ITEM_SETTING, .data = line};

    lock_take(&hub->lock);
    hub->setting.used = 0;
    buf_must_add(&hub->setting, line.data, line.size);
    hub_route_to_peers(hub, &item);
    lock_drop(&hub->lock);
}

bool
hub_is_syncing(struct hub *hub)
{
    bool is_syncing;

    lock_take(&hub->lock);
    is_syncing = hub->is_active && !hub->is_joining &&
                 !atomic_load(&hub->signals->is_synced);
    lock_drop(&hub->lock);
    return is_syncing;
}

bool
hub_is_tracking(struct hub *hub, uint32_t node)
{
    const struct hub_peer *peer;
    bool is_tracking;

    lock_take(&hub->lock);
    peer = find_peer(hub, node);
    is_tracking = peer != NULL && hub_route_is_tracking(&peer->interests);
    lock_drop(&hub->lock);
    return is_tracking;
}

uint64_t
hub_take(struct hub *hub, uint32_t worker, struct buf *items)
{
    const struct item flush = {
        .type = ITEM_FLUSH, .tag = FLUSH_LOST, .number = UINT64_MAX};
    struct hub_worker *from = &hub->workers[worker];
    struct buf empty = *items;
    uint64_t confirmed;

    ASSERT(empty.used == 0);
    lock_take(&hub->lock);
    if (from->has_overflowed && item_put(&from->queue, &flush) &&
        loss_report_overflow(from))
        from->has_overflowed = false;
    *items = from->queue;
    from->queue = empty;
    from->taken_serial = hub->item_serial;
    atomic_fetch_and(&hub->signals->due, ~(UINT64_C(1) << worker));
    if (items->used > HUB_SOFT_BYTES) arrival_wake(hub);
    confirmed = atomic_load(&hub->signals->confirmed);
    lock_drop(&hub->lock);
    return confirmed;
}
