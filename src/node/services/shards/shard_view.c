/*
 * Nodes learn of a change at different times. If two of them each redirected to
 * the other, a client would use up its attempts within a millisecond. A node
 * therefore serves a slot itself for SHARD_SETTLE_MS after its master has
 * changed.
 *
 * Clients redial a dead node after pauses that double, and commands wait for
 * that. So a node that has long been down declines slots for a while. It
 * gossips that, because all nodes must choose the same masters.
 */
#include "node/services/shards/shard_view.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "node/services/service/api.h"
#include "node/services/shards/shard_map.h"
#include "redis/command/server/cluster/shards.h"

#include <stdio.h>

enum {
    QUIET_MS = 2000, /* without a command, after which the clients have left */
    /* A leave is in no hurry. A client that reloaded during the handover sends
     * few commands here, and redis-py reloads only after ten redirections. */
    LEAVE_QUIET_MS = 10000,
    LEAVE_WAIT_MS = 60000,
    LONG_ABSENCE_MS = 10000,
    BACKOFF_MAX_MS = 30000, /* Lettuce's */
    RELOADED_MS = 500,      /* between clearings of shards.reloaded */
};

struct shard_view {
    struct shards shards;
    uint32_t ring_epoch;             /* as last seen */
    int64_t latest_ms;               /* of redirect_ms; 0: all have passed */
    int64_t used_ms;                 /* by a client; 0: none to wait for */
    int64_t decline_ms;              /* until then, it declines slots */
    int64_t clear_ms;                /* when shards.reloaded is next cleared */
    int64_t redirect_ms[SLOT_COUNT]; /* from when clients are redirected */
    uint16_t masters[SLOT_COUNT];    /* the next table's */
    bool has_followed[RING_NUMBERS]; /* see shards.unscanned */
};

/* The nodes of one update. */
struct roster {
    const struct ring_view *view;
    const struct sets *sets;
    struct shard_roster listed; /* owns its nodes, until they are published */
};

static struct shard_view *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_SHARD_VIEW);
}

/* ---- nodes ---- */

/* Without a replica port, client-announce-address and cluster-announce-port
 * apply only together. */
static struct member_cluster
own_addresses(const struct cmd_shared *shared)
{
    const struct settings *settings = shared->settings;
    int64_t replica = settings_int(settings, SETTING_CLUSTER_REPLICA_PORT);
    int64_t mapped =
        settings_int(settings, SETTING_CLUSTER_REPLICA_ANNOUNCE_PORT);
    struct member_cluster own = {0};

    own.port = (uint16_t)settings_int(settings, SETTING_CLUSTER_ANNOUNCE_PORT);
    own.replica_port =
        (uint16_t)(replica != 0 && mapped != 0 ? mapped : replica);
    if (own.port != 0) {
        char *host = settings_text(settings, SETTING_CLIENT_ANNOUNCE_ADDRESS);

        (void)snprintf(own.host, sizeof(own.host), "%s", host);
        mem_free(host);
        if (own.host[0] == '\0' && replica == 0) own.port = 0;
    }
    return own;
}

static void
set_addresses(struct shard_node *node, uint16_t port,
              const struct member_cluster *cluster)
{
    node->port = cluster->port != 0 ? cluster->port : port;
    node->replica_port = cluster->replica_port;
    node->is_announced = cluster->host[0] != '\0';
    if (node->is_announced)
        memcpy(node->host, cluster->host, sizeof(node->host));
}

static void
describe(struct shard_node *to, const struct member_view *view)
{
    char id[NODE_ID_HEX];

    node_id_hex(&view->id, id);
    (void)snprintf(to->id, sizeof(to->id), "%s00000000", id);
    (void)snprintf(to->host, sizeof(to->host), "%s", view->facts->host);
    to->bus_port = view->facts->bus_port;
    to->ordinary_port = view->extras != NULL && view->extras->tls_port != 0
                            ? view->extras->tls_port
                            : view->facts->port;
    if (view->extras != NULL && view->extras->cluster.port != 0 &&
        view->endpoint != NULL) {
        to->ordinary_port = view->endpoint->tls_port != 0
                                ? view->endpoint->tls_port
                                : view->endpoint->port;
    }
}

static void
note_usable(struct roster *roster, uint32_t number, bool declines)
{
    shard_map_add_usable(&roster->listed, number,
                         ring_view_health(roster->view, number) |
                             (declines ? PEER_PROBATION : 0));
}

/* A client speaks TLS to all nodes or to none. */
static bool
takes_clients(const struct member_view *view, bool is_tls)
{
    return view->health != MEMBER_REMOVED && view->extras != NULL &&
           view->extras->cluster_port != 0 &&
           (view->extras->tls_port != 0) == is_tls;
}

static void
add_peer(struct roster *roster, const struct member_view *view)
{
    struct shard_node *node = &roster->listed.nodes[roster->listed.count];

    roster->listed.index_of[view->number] = (uint16_t)roster->listed.count++;
    describe(node, view);
    node->number = node->follows = (uint16_t)view->number;
    set_addresses(node, view->extras->cluster_port, &view->extras->cluster);
    memcpy(node->zone, view->extras->zone, sizeof(node->zone));
    node->declines_slots = view->extras->declines_slots;
    node->is_down = view->health == MEMBER_DOWN;
    node->is_reachable =
        (ring_view_health(roster->view, view->number) & PEER_REACHABLE) != 0;
    if (node->is_reachable)
        note_usable(roster, view->number, node->declines_slots);
}

static void
list_members(struct ring *ring, struct roster *roster, const char *zone,
             const struct member_cluster *own)
{
    bool is_tls = ring_setting(ring, SETTING_TLS_PORT) != 0;
    bool declines = state_of(ring_node(ring))->decline_ms != 0;
    struct member_view view;
    uint32_t number, i;

    lock_take(ring_lock(ring));
    members_set_zone(ring_members(ring), bytes_str(zone));
    members_set_cluster(ring_members(ring), own);
    members_decline_slots(ring_members(ring), declines);
    roster->view = ring_view(ring);
    roster->sets = ring_sets(ring);
    roster->listed.self = members_self_number(ring_members(ring));
    roster->listed.nodes =
        mem_must_zero((members_count(ring_members(ring)) + 1) *
                      sizeof(*roster->listed.nodes));
    roster->listed.nodes[0].declines_slots = declines;
    for (i = 0; members_at(ring_members(ring), i, &view); i++) {
        if (view.is_self) describe(&roster->listed.nodes[0], &view);
    }
    for (number = 1; number < RING_NUMBERS; number++) {
        if (number == roster->listed.self) {
            note_usable(roster, number, declines);
        } else if (members_by_number(ring_members(ring), number, &view) &&
                   takes_clients(&view, is_tls)) {
            add_peer(roster, &view);
        }
    }
    lock_drop(ring_lock(ring));
}

static struct roster *
roster_new(struct node *node)
{
    struct roster *roster = mem_must_zero(sizeof(*roster));
    struct member_cluster own = own_addresses(node_shared(node));
    /* Not the rack: go-redis rejects a zone in CLUSTER SHARDS. */
    char *zone =
        settings_text(node_shared(node)->settings, SETTING_AVAILABILITY_ZONE);

    roster->listed.count = 1;
    if (node_ring(node) != NULL) {
        list_members(node_ring(node), roster, zone, &own);
    } else {
        roster->listed.nodes = mem_must_zero(sizeof(*roster->listed.nodes));
    }
    if (strlen(zone) <= MEMBER_NAME_MAX)
        memcpy(roster->listed.nodes[0].zone, zone, strlen(zone));
    mem_free(zone);
    roster->listed.nodes[0].is_reachable = true;
    set_addresses(&roster->listed.nodes[0],
                  (uint16_t)settings_int(node_shared(node)->settings,
                                         SETTING_CLUSTER_CLIENT_PORT),
                  &own);
    return roster;
}

/* ---- slots ---- */

/* Changes that follow each other within SHARD_SETTLE_MS count as one. */
static void
note_ceded(struct shards *shards, uint32_t slot, bool was_settled)
{
    uint64_t bit = UINT64_C(1) << slot % 64;

    if (shards->table.masters[slot] == SHARD_SELF) {
        atomic_fetch_or(&shards->ceded[slot / 64], bit);
    } else if (was_settled) {
        atomic_fetch_and(&shards->ceded[slot / 64], ~bit);
    }
}

static void
assign_slots(struct shard_view *view, const struct roster *roster,
             int64_t now_ms)
{
    const struct ring_map *map =
        roster->view != NULL ? ring_view_map(roster->view) : NULL;
    uint32_t count = map != NULL ? ring_map_slot_count(map) : 0, slot;
    uint64_t owned = 0, unreplicated = 0, unscanned = 0, unfollowed = 0;
    bool was_settled = view->latest_ms == 0;

    memset(view->masters, 0, sizeof(view->masters));
    for (slot = 0; slot < count; slot++)
        view->masters[slot] = (uint16_t)sets_primary(roster->sets, slot);
    if (count > 0) {
        shard_map_assign(&roster->listed, map, view->masters);
        view->has_followed[roster->listed.nodes[0].follows] = true;
    }
    for (slot = 0; slot < count; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (view->masters[slot] != view->shards.table.masters[slot]) {
            note_ceded(&view->shards, slot, was_settled);
            view->redirect_ms[slot] = now_ms + SHARD_SETTLE_MS;
            view->latest_ms = view->redirect_ms[slot];
            atomic_store(&view->shards.changed_ms, now_ms);
        }
        owned |= (uint64_t)ring_list_owns(list, roster->listed.self)
                 << slot % 64;
        unfollowed |=
            (uint64_t)(view->masters[slot] != roster->listed.nodes[0].follows)
            << slot % 64;
        if (!shard_map_replicates(&roster->listed, view->masters[slot])) {
            unreplicated |= UINT64_C(1) << slot % 64;
            unscanned |= (uint64_t)!view->has_followed[view->masters[slot]]
                         << slot % 64;
        }
        if (slot % 64 < 63) continue;
        atomic_store(&view->shards.owned[slot / 64], owned);
        atomic_store(&view->shards.unreplicated[slot / 64], unreplicated);
        atomic_store(&view->shards.unscanned[slot / 64], unscanned);
        atomic_store(&view->shards.unfollowed[slot / 64], unfollowed);
        owned = unreplicated = unscanned = unfollowed = 0;
    }
}

static void
publish_bitmaps(struct shard_view *view, int64_t now_ms)
{
    bool has_changed = false;
    uint32_t word, bit;

    for (word = 0; word < SLOT_COUNT / 64; word++) {
        uint64_t foreign = 0, settled = 0;

        for (bit = 0; bit < 64; bit++) {
            uint32_t slot = word * 64 + bit;

            foreign |= (uint64_t)(view->masters[slot] != SHARD_SELF) << bit;
            settled |= (uint64_t)(view->redirect_ms[slot] <= now_ms) << bit;
        }
        atomic_store(&view->shards.foreign[word], foreign);
        has_changed |=
            atomic_exchange(&view->shards.redirected[word],
                            foreign & settled) != (foreign & settled);
    }
    if (has_changed) view->shards.version++;
    if (view->latest_ms <= now_ms) view->latest_ms = 0;
}

/* Exchanges the nodes of the roster and the table. */
static void
publish_table(struct shard_view *view, struct roster *roster)
{
    struct shard_table *table = &view->shards.table;
    struct shard_node *old = table->nodes;

    lock_take(&view->shards.lock);
    table->epoch +=
        memcmp(table->masters, view->masters, sizeof(view->masters)) != 0;
    memcpy(table->masters, view->masters, sizeof(view->masters));
    table->nodes = roster->listed.nodes;
    table->node_count = roster->listed.count;
    lock_drop(&view->shards.lock);
    roster->listed.nodes = old;
}

/* Clients are worth waiting for only if another node can take them. */
static void
note_clients(struct shard_view *view, const struct roster *roster,
             int64_t now_ms)
{
    bool has_successor = roster->listed.active_count > 1 ||
                         (roster->listed.active_count == 1 &&
                          roster->listed.active[0] != roster->listed.self);

    if (atomic_exchange(&view->shards.is_used, false)) view->used_ms = now_ms;
    if (!has_successor) view->used_ms = 0;
}

/* Clients must know two nodes. */
static bool
may_decline(const struct node *node, const struct roster *roster)
{
    return node_shared(node)->is_loading ||
           ring_view_map(roster->view) == NULL ||
           (ring_view_health(roster->view, roster->listed.self) &
            PEER_PASSIVE) ||
           roster->listed.active_count >= 2;
}

static bool
was_used_since(const struct shard_view *view, int64_t since_ms)
{
    return view != NULL && view->used_ms != 0 && view->used_ms > since_ms;
}

bool
shard_view_has_clients(const struct node *node, int64_t now_ms)
{
    return was_used_since(state_of(node), now_ms - QUIET_MS);
}

bool
shard_view_delays_leave(const struct node *node, int64_t now_ms)
{
    const struct shard_view *view = state_of(node);

    return was_used_since(view, now_ms - LEAVE_QUIET_MS) &&
           (view->ring_epoch != ring_epoch(node_ring(node)) ||
            now_ms < atomic_load(&view->shards.changed_ms) + LEAVE_WAIT_MS);
}

static bool
has_same_nodes(const struct shard_table *table, const struct roster *roster)
{
    bool is_same = roster->listed.count == table->node_count;

    for (uint32_t i = 0; is_same && i < roster->listed.count; i++) {
        is_same = memcmp(&roster->listed.nodes[i], &table->nodes[i],
                         offsetof(struct shard_node, replica_count)) == 0;
    }
    return is_same;
}

static void
clear_reloaded(struct shard_view *view, int64_t now_ms)
{
    if (now_ms < view->clear_ms) return;
    view->clear_ms = now_ms + RELOADED_MS;
    for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
        atomic_store(&view->shards.reloaded[word], 0);
}

static void
refresh(struct node *node, int64_t now_ms)
{
    struct shard_view *view = state_of(node);
    struct roster *roster;
    uint32_t epoch;

    if (view == NULL) return;
    epoch = node_ring(node) != NULL ? ring_epoch(node_ring(node)) : 0;
    roster = roster_new(node);
    if (now_ms >= view->decline_ms || !may_decline(node, roster))
        view->decline_ms = 0;
    note_clients(view, roster, now_ms);
    clear_reloaded(view, now_ms);
    if (epoch != view->ring_epoch ||

        !has_same_nodes(&view->shards.table, roster)) {
        view->ring_epoch = epoch;
        assign_slots(view, roster, now_ms);
        publish_bitmaps(view, now_ms);
        publish_table(view, roster);
    } else if (view->latest_ms != 0) {
        publish_bitmaps(view, now_ms);
    }
    mem_free(roster->listed.nodes);
    mem_free(roster);
}

/* The ceiling tells roughly when the last run was active. */
static bool
was_long_absent(const struct node_config *config)
{
    return config->ring != NULL && config->ring->ceiling.bits != 0 &&
           config->store.wall_ms - stamp_wall_ms(config->ring->ceiling) >=
               LONG_ABSENCE_MS;
}

static void
shard_view_start(struct node *node, const struct node_config *config)
{
    if (settings_int(node_shared(node)->settings,
                     SETTING_CLUSTER_CLIENT_PORT) == 0)
        return;
    (void)node_add_state(node, SERVICE_SHARD_VIEW, sizeof(struct shard_view));
    node_shared(node)->shards = &state_of(node)->shards;
    if (was_long_absent(config))
        state_of(node)->decline_ms = config->ring->now_ms + BACKOFF_MAX_MS;
    refresh(node, 0);
}

static void
shard_view_end(struct node *node)
{
    if (state_of(node) == NULL) return;
    mem_free(state_of(node)->shards.table.nodes);
}

static void
shard_view_tick(struct worker *worker)
{
    refresh(worker_node(worker), worker_env(worker)->now_ms);
}

const struct service shard_view_service = {
    .id = SERVICE_SHARD_VIEW,
    .start = shard_view_start,
    .tick = shard_view_tick,
    .release = shard_view_end,
};
