/*
 * Clients wait for the hub in three ways. A reply that other nodes must confirm
 * is held (CLIENT_CONFIRMING). A publisher is postponed, as by CLIENT PAUSE,
 * while its messages cannot leave or the ring's subscriptions are not known.
 * Its output is then held until they have arrived (DELAY_ARRIVAL).
 */
#include "node/messages/messages.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "node/inside.h"
#include "node/messages/drop_events.h"
#include "node/readiness.h"
#include "node/services/service/pushes.h"
#include "node/services/settings/access.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/ring_config.h"
#include "redis/command/collections.h"
#include "redis/command/notify.h"
#include "redis/command/pubsub.h"
#include "redis/command/subscriber.h"
#include "redis/pubsub/lanes.h"
#include "storage/store/moving.h"

enum { ROOM_KEPT = 256 * 1024 };

static struct hub *
hub_of(const struct worker *worker)
{
    return worker->node->shared.hub;
}

static struct hub_signals *
signals_of(const struct worker *worker)
{
    return &worker->node->shared.hub_signals;
}

static struct drop_events *
drops_of(const struct node *node)
{
    return node->workers[0].messages.drops;
}

static struct hub_time
time_of(const struct worker *worker)
{
    return (struct hub_time){worker->env->now_ms, worker->env->wall_us};
}

static void
read_events(struct node *node)
{
    hub_read_events(node->shared.hub, node->shared.settings);
}

void
messages_start(struct node *node, const struct node_config *config)
{
    struct hub *hub = hub_new(node->worker_count, config->store.hash_seed,
                              &node->shared.hub_signals);
    uint32_t i;

    node->shared.hub = hub;
    read_events(node);
    if (config->ring != NULL) {
        hub_load_debts(hub, config->ring->debts);
        hub_set_ring(hub, &(struct hub_ring){.is_joining = true},
                     (struct hub_time){0});
    }
    for (i = 0; i < node->worker_count; i++) {
        struct worker *worker = &node->workers[i];

        worker->env->topics = mem_must(sizeof(*worker->env->topics));
        topics_init(worker->env->topics, hub_hash_key(hub));
        dlist_init(&worker->env->subscribers);
        dlist_init(&worker->messages.confirming);
        dlist_init(&worker->messages.awaiting);
        worker->messages.ship_ms = INT64_MAX;
    }
    node->workers[0].messages.drops = drop_events_new(hub);
}

void
messages_end(struct worker *worker)
{
    buf_deinit(&worker->messages.items);
    drop_events_free(worker->messages.drops);
    worker->messages.drops = NULL;
}

/* ---- clients ---- */

void
messages_open(struct worker *worker, struct session *session)
{
    struct client *client = &session->client;

    client->id += clients_id_prefix(worker);
    client->in_hub.id = client->id;
    client->in_hub.worker = worker->index;
    hub_add_client(hub_of(worker), &client->in_hub);
}

void
messages_close(struct worker *worker, struct session *session)
{
    if (session->delay == DELAY_ARRIVAL)
        dlist_remove(&session->client.subscriber->in_awaiting);
    subscriber_free(worker->env, &session->client);
    hub_remove_client(hub_of(worker), &session->client.in_hub);
}

void
messages_confirm(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct subscriber *subscriber;
    uint64_t ticket;

    if (call->is_in_exec) return;
    ticket = hub_ticket(hub_of(worker), worker->index);
    if (ticket == 0) return;
    subscriber = subscriber_of(call->env, call->client);
    /* A client that keeps subscribing must still get its earlier replies. */
    if (call->client->flags & CLIENT_CONFIRMING) {
        if (subscriber->later_ticket == 0)
            subscriber->later_at = session_of_call(call)->early_replies.used;
        subscriber->later_ticket = ticket;
        return;
    }
    subscriber->ticket = ticket;
    dlist_append(&worker->messages.confirming, &subscriber->in_confirming);
    call->client->flags |= CLIENT_WAITING | CLIENT_CONFIRMING;
}

static void
finish_confirmed(struct worker *worker, uint64_t confirmed)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &worker->messages.confirming) {
        struct subscriber *one =
            CONTAINER_OF(link, struct subscriber, in_confirming);
        struct session *session = (struct session *)(void *)one->client;
        struct item attach = {.type = ITEM_NOTICE,
                              .tag = NOTICE_ATTACH,
                              .number = one->client->id,
                              .client = one->redirect};

        if (one->ticket > confirmed) continue;
        /* The feed to the target's node may have opened only now. */
        if (one->redirect != 0 && one->ticket == one->tracking_since)
            (void)hub_notify(hub_of(worker), &attach);
        if (one->later_ticket > confirmed) {
            one->ticket = one->later_ticket;
            session_release(session, worker->env, one->later_at);
        } else {
            dlist_remove(link);
            session->client.flags &= ~(uint32_t)CLIENT_CONFIRMING;
            session_finish(session, worker->env, bytes_of(NULL, 0));
        }
        one->later_ticket = 0;
        worker_wake(worker, session);
    }
}

void
messages_throttle(struct cmd_call *call)
{
    worker_postpone(worker_of_call(call), session_of_call(call));
    call->client->flags |= CLIENT_HAS_OUTBOX; /* ends the batch */
}

const char *
messages_gate(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);

    if (LIKELY(atomic_load(&signals_of(worker)->is_synced)) ||
        pubsub_changes_subscriptions(call->spec) || readiness_await_ring(call))
        return NULL;
    if (atomic_load(&call->env->shared->is_loading))
        return PUBSUB_LOADING_ERROR;
    hub_activate(hub_of(worker));
    worker_postpone(worker, session_of_call(call));
    cmd_defer(call, CMD_FETCHING);
    return NULL;
}

bool
messages_postpone(const struct worker *worker)
{
    return hub_is_congested(hub_of(worker)) || hub_is_syncing(hub_of(worker));
}

static bool
ends_wait(struct worker *worker, struct subscriber *sender)
{
    if (sender->wait != HUB_WAIT_NONE &&
        hub_has_arrived(hub_of(worker), worker->index, &sender->receipt,
                        sender->wait))
        sender->wait = HUB_WAIT_NONE;
    return sender->wait == HUB_WAIT_NONE;
}

bool
messages_delay_output(struct worker *worker, struct session *session)
{
    struct subscriber *sender = session->client.subscriber;

    if (session->delay == DELAY_ARRIVAL) return true;
    if (ends_wait(worker, sender)) return false;
    /* The wait for the log follows, and a failed sync drops the client. */
    delay_forget(worker, session);
    session->is_unsynced = true;
    session->delay = DELAY_ARRIVAL;
    session->wants_more = false;
    dlist_append(&worker->messages.awaiting, &sender->in_awaiting);
    return true;
}

static void
finish_arrived(struct worker *worker)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &worker->messages.awaiting) {
        struct subscriber *sender =
            CONTAINER_OF(link, struct subscriber, in_awaiting);
        struct session *session = (struct session *)(void *)sender->client;

        if (!ends_wait(worker, sender)) continue;
        dlist_remove(link);
        session->delay = session->out.used > 0 ? DELAY_OVER : DELAY_NONE;
        worker_wake(worker, session);
    }
}

/* ---- sending and delivering ---- */

void
messages_send(void *self, struct bytes items, struct hub_route route,
              struct client *sender)
{
    struct worker *worker = self;
    struct hub_sent sent = hub_send(hub_of(worker), items, route);

    if (sender == NULL) return;
    subscriber_note_sent(worker->env, sender, sent.receipt);
    if (sent.is_congested)
        worker_postpone(worker, (struct session *)(void *)sender);
}

static void
send_outbox(struct worker *worker, struct client *client)
{
    struct buf *outbox = &worker->env->outbox;
    struct hub_route route = {.types = UINT32_MAX,
                              .writer = client != NULL ? client->id : 0};

    if (outbox->used == 0) return;
    messages_send(worker, buf_bytes(outbox), route, client);
    outbox->used = 0;
    if (outbox->room > ROOM_KEPT) buf_deinit(outbox);
}

static bool
is_due(const struct worker *worker)
{
    return atomic_load(&signals_of(worker)->due) >> worker->index & 1;
}

/* A redirected invalidation passes through a queue twice. */
static void
deliver(struct worker *worker, struct session *running)
{
    struct buf *items = &worker->messages.items;
    int round;

    for (round = 0; round < 2 && is_due(worker); round++) {
        uint64_t confirmed = hub_take(hub_of(worker), worker->index, items);

        access_review(worker);
        pushes_deliver(worker, buf_bytes(items), running);
        items->used = 0;
        if (items->room > ROOM_KEPT) buf_deinit(items);
        if (running == NULL) {
            finish_confirmed(worker, confirmed);
            finish_arrived(worker);
        } else if (!dlist_is_empty(&worker->messages.confirming) ||
                   !dlist_is_empty(&worker->messages.awaiting)) {
            worker->messages.may_confirm = true;
        }
    }
}

void
messages_deliver(struct worker *worker)
{
    if (is_due(worker)) deliver(worker, NULL);
}

void
messages_after_command(struct cmd_env *env, struct client *client)
{
    struct node *node = env->shared->host_self;
    struct worker *worker = &node->workers[env->worker];

    client->flags &= ~(uint32_t)CLIENT_HAS_OUTBOX;
    send_outbox(worker, client);
    if (client->flags & (CLIENT_SUBSCRIBED | CLIENT_TRACKING))
        deliver(worker, (struct session *)(void *)client);
}

/* ---- keys that no command changed ---- */

static bool
is_primary(const struct node *node, uint32_t slot)
{
    const struct ring_view *view = node->ring != NULL ? node->ring->view : NULL;
    const struct ring_map *map = view != NULL ? ring_view_map(view) : NULL;

    return map == NULL || ring_primary(node->ring, slot) == view->self;
}

/* Return NULL unless this node has replica sets. */
static struct sets *
sets_of(const struct node *node)
{
    return node->ring != NULL && !atomic_load(&node->ring->view->is_alone)
               ? node->ring->sets
               : NULL;
}

static void
put_event(const struct node *node, struct buf *events, uint32_t kind,
          const char *name, const struct store_key *key)
{
    struct item event = {.type = ITEM_EVENT,
                         .tag = (uint8_t)key->db,
                         .number = kind,
                         .name = key->name,
                         .data = bytes_str(name)};

    if ((atomic_load(&node->shared.hub_signals.listening) & kind) &&
        (kind == EVENTS_EVICTED ||
         !notify_defer_expiry(node->shared.store, key->slot, &event)))
        (void)item_put(events, &event);
}

static void
announce_loss(struct node *node, enum store_loss why,
              const struct store_key *key, enum drops_role role)
{
    const struct item invalidation = {.type = ITEM_INVALIDATE,
                                      .name = key->name};
    struct buf events = {0};
    bool is_invalidated = false;

    if (why == LOSS_EXPIRED)
        put_event(node, &events, EVENTS_EXPIRED, "expired", key);
    if (why == LOSS_EVICTED)
        put_event(node, &events, EVENTS_EVICTED, "evicted", key);
    if (why == LOSS_FIELDS || why == LOSS_ALL_FIELDS)
        put_event(node, &events, EVENTS_HASH, "hexpired", key);
    if (why == LOSS_ALL_FIELDS)
        put_event(node, &events, EVENTS_GENERIC, "del", key);
    if (role == DROPS_PRIMARY) {
        is_invalidated = drop_events_add(drops_of(node), sets_of(node), why,
                                         key, buf_bytes(&events));
    } else if (events.used > 0) {
        lanes_send(node->shared.hub,
                   node->ring != NULL ? sets_id(node->ring->sets, key->slot)
                                      : 0,
                   buf_bytes(&events));
    }
    buf_deinit(&events);
    if (!is_invalidated &&
        (atomic_load(&node->shared.hub_signals.listening) & HUB_TRACKING))
        hub_send_one(node->shared.hub, &invalidation);
}

/* Every owner finds expired fields, but only the primary reports them. */
void
messages_key_lost(void *self, enum store_loss why, const struct store_key *key)
{
    struct node *node = self;
    const struct store *store = node->shared.store;
    bool is_expiry =
        why == LOSS_EXPIRED || why == LOSS_FIELDS || why == LOSS_ALL_FIELDS;
    bool is_own = is_primary(node, key->slot);
    enum drops_role role;

    if (why == LOSS_EXPIRED && is_own) node->shared.primary_expired++;
    if (why == LOSS_EVICTED) node->shared.primary_evicted++;
    if (atomic_load(&node->shared.hub_signals.listening) == 0) return;
    if (why == LOSS_FLOOR_REPAIRED) {
        atomic_store(&node->has_repaired_floor, true);
        return;
    }
    /* Clients do not see a stray. But one that is evicted during the hold was
     * about to become its key. */
    if (store_is_stray(store, key->slot, key->db, key->name) &&
        !(why == LOSS_EVICTED && store_is_switching(store)))
        return;
    role = drop_events_role(sets_of(node), key->slot);
    if (!is_expiry || role == DROPS_PRIMARY || (role == DROPS_ALONE && is_own))
        announce_loss(node, why, key, role);
}

bool
messages_hear_expiry(void *self)
{
    const struct node *node = self;

    return sets_of(node) != NULL &&
           (atomic_load(&node->shared.hub_signals.listening) &
            (EVENTS_EXPIRED | EVENTS_HASH | HUB_TRACKING));
}

enum store_pace
messages_expiry_pace(void *node, uint32_t slot)
{
    return drop_events_pace(drops_of(node), sets_of(node), slot);
}

struct store_announced
messages_announced(void *self, uint32_t slot)
{
    const struct node *node = self;
    bool is_heard =
        atomic_load(&node->shared.hub_signals.listening) & EVENTS_HASH;

    /* A primary of release 1.0 does not tell a repaired copy. */
    if (!is_heard || !cmd_has_level(&node->shared, FEATURE_LEVEL_13))
        return (struct store_announced){0};
    return drop_events_announced(sets_of(node), slot);
}

/* ---- notify-keyspace-events ---- */

/* Gossip would take too long: the client's next write may be on any node. */
void
messages_events_changed(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct buf line = {0};

    read_events(worker->node);
    if (worker->bus == NULL || atomic_load(&call->env->shared->is_loading))
        return;
    if (agreed_share(worker, SETTING_NOTIFY_KEYSPACE_EVENTS, &line)) {
        hub_announce(hub_of(worker), buf_bytes(&line));
        if (!(call->client->flags & CLIENT_PROXY)) messages_confirm(call);
    }
    buf_deinit(&line);
}

/* ---- feeds ---- */

static void
write_packet(struct worker *worker, struct link *link,
             const struct feed_packet *packet)
{
    size_t place = link_begin(link, &(struct frame){.type = FRAME_FEED},
                              worker->env->wall_ms);

    feed_packet_write(packet, &link->out);
    link_end(link, place, !(packet->flags & FEED_ACK), worker->env->now_ms);
    bus_wake(worker, link);
}

void
messages_frame(struct worker *worker, struct bus_link *link,
               const struct frame *frame)
{
    struct hub_received received;

    hub_note_run(hub_of(worker), link->number,
                 (struct hub_run){link->link.peer_life.nonce,
                                  link->peer_level == FEATURE_LEVEL_12},
                 time_of(worker));
    hub_receive(hub_of(worker), link->number, frame->payload, time_of(worker),
                &received);
    if (link->peer_close != CLOSE_NONE) /* an ACK may follow CLOSING */
        hub_note_closing(hub_of(worker), link->number);
    if (received.settings.used > 0) {
        (void)agreed_adopt(worker, SETTING_NOTIFY_KEYSPACE_EVENTS,
                           buf_bytes(&received.settings));
        read_events(worker->node);
    }
    buf_deinit(&received.settings);
    if (received.ack.flags != 0)
        write_packet(worker, &link->link, &received.ack);
}

static bool
wire_has_room(void *worker, uint32_t node)
{
    const struct link *link = bus_link_to(worker, node);

    return link != NULL && link_unsent(link) < LINK_OUT_HARD / 2;
}

static void
wire_send(void *worker, uint32_t node, const struct feed_packet *packet)
{
    write_packet(worker, bus_link_to(worker, node), packet);
}

static enum hub_reach
reach_of(const struct ring *ring, uint32_t node)
{
    uint32_t health = ring_view_health(ring->view, node);

    if (health & PEER_REACHABLE) return HUB_REACHABLE;
    return health & (PEER_SILENT | PEER_DOWN) ? HUB_SILENT : HUB_UNREACHABLE;
}

static bool
is_joining(const struct worker *worker)
{
    return atomic_load(&worker->env->shared->is_loading) &&
           worker->bus->peer_count + worker->bus->seed_count > 0;
}

static void
report_members(struct worker *worker)
{
    const struct ring *ring = worker->node->ring;
    const struct bus *bus = worker->bus;
    struct hub_member *members =
        mem_must_array(NULL, (size_t)bus->peer_count + 1, sizeof(*members));
    uint32_t count = 0, i;

    for (i = 0; i < bus->peer_count; i++) {
        uint32_t node = bus->peers[i]->number;

        if (bus->by_number[node] != bus->peers[i]) continue;
        members[count++] =
            (struct hub_member){(uint16_t)node, reach_of(ring, node),
                                ring_view_dc(ring->view, node) !=
                                    ring_view_dc(ring->view, ring->view->self),
                                bus->peers[i]->is_gone};
    }
    atomic_store(&worker->node->own_number, ring->view->self);
    read_events(worker->node); /* a joining node has just learnt them */
    hub_set_ring(hub_of(worker),
                 &(struct hub_ring){ring->view->self, is_joining(worker),
                                    members, count},
                 time_of(worker));
    mem_free(members);
}

static void
report_primaries(struct worker *worker)
{
    const struct sets *sets = sets_of(worker->node);
    bool leads[RING_NUMBERS] = {false}, are_elected = true;

    if (sets == NULL ||
        sets_status(sets)->changes == worker->messages.primaries)
        return;
    worker->messages.primaries = sets_status(sets)->changes;
    for (uint32_t slot = 0; slot < worker->node->ring->view->slot_count;
         slot++) {
        leads[sets_primary(sets, slot)] = true;
        are_elected &= sets_is_ordered(sets, slot);
    }
    hub_set_primaries(hub_of(worker), leads, are_elected, worker->env->now_ms);
}

static void
ship(struct worker *worker)
{
    const struct hub_wire wire = {wire_has_room, wire_send, worker};
    struct messages *messages = &worker->messages;
    const struct bus *bus = worker->bus;

    if (bus != NULL) {
        uint64_t view =
            ((uint64_t)bus->epoch + bus->roster) << 1 | is_joining(worker);

        if (view != messages->ring_view) report_members(worker);
        messages->ring_view = view;
    }
    if (atomic_load(&signals_of(worker)->must_ship) ||
        worker->env->now_ms >= messages->ship_ms)
        messages->ship_ms = hub_ship(hub_of(worker), &wire, time_of(worker));
}

/* ---- time ---- */

static void
release_events(struct worker *worker)
{
    const struct node *node = worker->node;

    drop_events_turn(
        drops_of(node), node->ring->sets,
        (struct sets_time){worker->env->now_ms, worker->env->wall_ms},
        settings_int(node->shared.settings, SETTING_CLOCK_SKEW_MAX_MS));
}

static bool
must_recheck(const struct worker *worker)
{
    return atomic_load(&signals_of(worker)->must_recheck) >> worker->index & 1;
}

void
messages_turn(struct worker *worker)
{
    int64_t now_ms = worker->env->now_ms;

    if (worker->bus != NULL &&
        now_ms - atomic_load(&signals_of(worker)->awake_ms) >= HUB_AWAKE_MS)
        hub_note_time(hub_of(worker), now_ms);
    if (UNLIKELY(must_recheck(worker)))
        worker->messages.recheck =
            hub_begin_recheck(hub_of(worker), worker->index);
}

bool
worker_is_rechecking(const struct worker *worker)
{
    return worker->messages.recheck != 0;
}

void
messages_turn_end(struct worker *worker)
{
    struct hub_signals *signals = signals_of(worker);
    uint64_t unroused;

    if (UNLIKELY(worker_is_rechecking(worker))) {
        hub_end_recheck(hub_of(worker), worker->index,
                        worker->messages.recheck);
        worker->messages.recheck = 0;
    }
    if (UNLIKELY(worker->env->outbox.used > 0)) send_outbox(worker, NULL);
    if (UNLIKELY(drop_events_exist(drops_of(worker->node))))
        release_events(worker);
    if (worker->index == 0) ship(worker);
    if (UNLIKELY(worker->messages.may_confirm)) {
        worker->messages.may_confirm = false;
        finish_confirmed(worker, atomic_load(&signals->confirmed));
        finish_arrived(worker);
    }
    messages_deliver(worker);
    if (LIKELY(atomic_load(&signals->unroused) == 0)) return;
    for (unroused = atomic_exchange(&signals->unroused, 0); unroused != 0;
         unroused &= unroused - 1)
        ring_rouse(worker, (uint32_t)__builtin_ctzll(unroused));
}

void
messages_tick(struct worker *worker)
{
    struct node *node = worker->node;

    pushes_end_moved(worker, &worker->messages.shards_version);
    if (worker->index != 0) return;
    read_events(node);
    report_primaries(worker);
    hub_trim_tracked(node->shared.hub,
                     (uint64_t)settings_int(node->shared.settings,
                                            SETTING_TRACKING_TABLE_MAX_KEYS));
    if (atomic_exchange(&node->has_repaired_floor, false)) {
        hub_send_one(node->shared.hub,
                     &(struct item){.type = ITEM_FLUSH, .tag = FLUSH_MISSED});
    }
}

int64_t
messages_deadline_ms(const struct worker *worker)
{
    const struct hub_signals *signals = signals_of(worker);

    if (is_due(worker) || atomic_load(&signals->unroused) != 0 ||
        worker->env->outbox.used > 0 || worker->messages.may_confirm ||
        must_recheck(worker) ||
        (worker->index == 0 && atomic_load(&signals->must_ship)))
        return worker->env->now_ms;
    return worker->messages.ship_ms;
}
