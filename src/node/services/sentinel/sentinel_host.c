/*
 * Worker 0 rebuilds the roster in each tick. Every worker visits its sessions
 * only after a change, or while the node departs, is sick or cannot serve.
 */
#include "node/services/sentinel/sentinel_host.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "cluster/member/condition.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/sets.h"
#include "config/derived.h"
#include "node/services/sentinel/moves.h"
#include "node/services/sentinel/sentinel.h"
#include "node/services/service/api.h"
#include "node/services/service/pushes.h"
#include "redis/command/server/connection/maintenance.h"

#include <stdio.h>

/* From a change until clients are told or closed. Other nodes have noticed by
 * then, and a short interruption has passed. */
enum { SETTLE_MS = 500 };

enum {
    KEEP_MS = 3000, /* the longest that applications stay without a quorum */
    LEAD_MS = 150,  /* they go a tick before the wait for it ends */
    AFTERMATH_MS = 1000, /* in which a command that has waited can still fail */
};

/* How long a new subscriber is told of a change. Lettuce waits up to 30 s
 * between two attempts to reconnect. */
enum { REPLAY_MS = 60000 };

#define NEVER INT64_MAX

struct failover {
    struct directory directory;
    struct member_endpoint endpoint; /* this node's */
    bool lacks_subnets;              /* rack-subnets names only other racks */
    /* Since when, or NEVER. Worker 0 writes them. */
    _Atomic int64_t departing_ms, stopping_ms, unavailable_ms;
    _Atomic int64_t roster_ms;     /* when a node last became ready */
    _Atomic int64_t sick_ms;       /* while another node is ready */
    int64_t changed_ms;            /* the first change that is not published */
    int64_t replay_ms;             /* until when directory.former is kept */
    _Atomic uint32_t publications; /* rises when events are due */
    _Atomic bool has_successor;
    struct {
        uint32_t publications; /* as last seen */
        int64_t kept_ms; /* it last kept applications in an outage; or 0 */
        _Atomic int64_t clear_ms; /* it last had no client to wait for */
    } workers[64];
};

static struct failover *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_FAILOVER);
}

/* ---- the roster ---- */

static bool
is_leaving(const struct members *members, uint32_t number)
{
    const struct layout *layout = members_layout(members);
    const struct layout_member *placed =
        layout != NULL ? layout_find(layout, number) : NULL;

    return placed != NULL && placed->is_leaving;
}

static bool
is_spare(const struct members *members, const struct member_view *view)
{
    const struct layout *layout = members_layout(members);
    const struct layout_member *placed =
        layout != NULL ? layout_find(layout, view->number) : NULL;

    return placed != NULL ? !placed->is_active : view->extras->is_spare;
}

static uint8_t
tier_of(const struct members *members, const struct member_view *view,
        const struct member_view *self)
{
    bool is_ready = view->facts->phase == MEMBER_NORMAL &&
                    !view->facts->is_on_probation && !is_spare(members, view);

    if (view->endpoint->state == ENDPOINT_STOPPING ||
        is_leaving(members, view->number))
        return TIER_DEPARTING;
    return (is_ready ? TIER_READY : TIER_RESERVE) |
           (strcmp(view->facts->dc, self->facts->dc) != 0 ? TIER_REMOTE : 0);
}

static bool
takes_clients(const struct worker *worker, const struct member_view *view)
{
    if (view->endpoint == NULL || view->endpoint->state == ENDPOINT_UNAVAILABLE)
        return false;
    return view->is_self ||
           (view->health == MEMBER_UP && worker_reaches(worker, view->number));
}

static void
describe(struct roster_node *node, const struct member_view *view)
{
    char id[NODE_ID_HEX];

    node_id_hex(&view->id, id);
    (void)snprintf(node->id, sizeof(node->id), "%s00000000", id);
    node->number = view->number;
    node->is_self = view->is_self;
    node->endpoint = *view->endpoint;
    node->is_announced = view->endpoint->host[0] != '\0';
    if (!node->is_announced) {
        (void)snprintf(node->endpoint.host, sizeof(node->endpoint.host), "%s",
                       view->facts->host);
    }
}

/* Return the data centre's lowest member_seniority() above `last`, or
 * UINT32_MAX. */
static uint32_t
next_oldest(const struct members *members, const struct member_view *self,
            uint32_t last)
{
    uint32_t best = UINT32_MAX;
    struct member_view view;

    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        uint32_t seniority = member_seniority(view.era, view.number);

        if (view.number != 0 && seniority > last && seniority < best &&
            view.health != MEMBER_REMOVED && !view.extras->is_spare &&
            strcmp(view.facts->dc, self->facts->dc) == 0)
            best = seniority;
    }
    return best;
}

/* A member that is down keeps its place, since clients still list it. */
static void
mark_seniors(const struct members *members, const struct member_view *self,
             struct roster *roster)
{
    uint32_t seniority = 0;

    for (uint32_t left = ROSTER_SENIORS; left > 0; left--) {
        seniority = next_oldest(members, self, seniority);
        if (seniority == UINT32_MAX) return;
        for (uint32_t i = 0; i < roster->count; i++)
            roster->nodes[i].is_senior |=
                roster->nodes[i].number == seniority % RING_NUMBERS;
    }
}

/* Return true if this node is leaving. */
static bool
list_members(struct worker *worker, struct roster *roster)
{
    struct ring *ring = worker_ring(worker);
    const struct member_endpoint *own =
        &state_of(worker_node(worker))->endpoint;
    struct member_view self, view;
    bool leaves = false;
    uint32_t number;

    lock_take(ring_lock(ring));
    members_set_endpoint(ring_members(ring), own);
    roster->nodes = mem_must_zero((members_count(ring_members(ring)) + 1) *
                                  sizeof(*roster->nodes));
    if (own->state != ENDPOINT_UNAVAILABLE &&
        members_find(ring_members(ring), &ring_link(ring)->self, &self)) {
        leaves = is_leaving(ring_members(ring), self.number);
        for (number = 0; number < RING_NUMBERS; number++) {
            if (number == self.number)
                view = self;
            else if (number == 0 ||
                     !members_by_number(ring_members(ring), number, &view))
                continue;
            if (!takes_clients(worker, &view)) continue;
            describe(&roster->nodes[roster->count], &view);
            roster->nodes[roster->count++].tier =
                tier_of(ring_members(ring), &view, &self);
        }

        mark_seniors(ring_members(ring), &self, roster);
    }
    lock_drop(ring_lock(ring));
    return leaves;
}

static void
list_alone(const struct node *node, struct roster *roster)
{
    struct roster_node *self = mem_must_zero(sizeof(*self));

    self->endpoint = state_of(node)->endpoint;
    self->is_self = true;
    self->is_announced = self->endpoint.host[0] != '\0';
    memcpy(self->id, node_shared(node)->facts.run_id, sizeof(self->id));
    *roster = (struct roster){self, 1};
}

static bool
is_same(const struct roster *a, const struct roster *b)
{
    uint32_t i;

    if (a->count != b->count) return false;
    for (i = 0; i < a->count; i++) {
        const struct roster_node *x = &a->nodes[i], *y = &b->nodes[i];

        if (x->number != y->number || x->tier != y->tier ||
            x->endpoint.port != y->endpoint.port ||
            x->endpoint.tls_port != y->endpoint.tls_port ||
            x->endpoint.role_port != y->endpoint.role_port ||
            memcmp(&x->endpoint.subnets, &y->endpoint.subnets,
                   sizeof(struct subnets)) != 0 ||
            strcmp(x->endpoint.host, y->endpoint.host) != 0)
            return false;
    }
    return true;
}

static uint32_t
count_ready(const struct roster *roster)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < roster->count; i++)
        count += roster->nodes[i].tier == TIER_READY;
    return count;
}

static void
replace_roster(struct failover *failover, struct roster fresh, int64_t now_ms)
{
    struct directory *directory = &failover->directory;
    struct roster old = directory->roster;

    lock_take(&directory->lock);
    directory->roster = fresh;
    if (now_ms >= failover->replay_ms) directory->former.count = 0;
    if (!is_same(&old, &fresh)) {
        roster_merge(&directory->former, &old);
        if (count_ready(&fresh) > count_ready(&old))
            failover->roster_ms = now_ms;
        failover->replay_ms = now_ms + REPLAY_MS;
        if (!directory->is_changing) failover->changed_ms = now_ms;
        directory->is_changing = true;
    }
    if (directory->is_changing && now_ms - SETTLE_MS >= failover->changed_ms) {
        directory->is_changing = false;
        atomic_fetch_add(&failover->publications, 1);
    }
    lock_drop(&directory->lock);
    mem_free(old.nodes);
}

static void
note_since(_Atomic int64_t *since_ms, bool is_so, int64_t now_ms)
{
    if (is_so != (atomic_load(since_ms) != NEVER))
        atomic_store(since_ms, is_so ? now_ms : NEVER);
}

static bool
should_shed_clients(struct ring *ring, const struct roster *roster)
{
    bool is_sick;

    if (ring == NULL || count_ready(roster) == 0) return false;
    lock_take(ring_lock(ring));
    is_sick =
        members_condition(ring_members(ring), ring_view(ring)->self).cause !=
        SICK_NONE;
    lock_drop(ring_lock(ring));
    return is_sick;
}

/* Each node announces the subnets of its own rack. So all Sentinels agree even
 * if their settings differ. */
static void
read_subnets(struct node *node)
{
    const struct settings *settings = node_shared(node)->settings;
    struct subnets *subnets = &state_of(node)->endpoint.subnets;
    char *pairs = settings_text(settings, SETTING_RACK_SUBNETS);
    char *rack = settings_text(settings, SETTING_RACK);
    char *zone = settings_zone(settings);
    bool lacks;

    subnet_of_rack(pairs, rack, subnets);
    if (subnets->count == 0) subnet_of_rack(pairs, zone, subnets);
    lacks = pairs[0] != '\0' && subnets->count == 0;
    if (lacks && !state_of(node)->lacks_subnets)
        log_line(
            LOG_LEVEL_WARNING,
            "rack-subnets names neither the rack nor the zone of this node");
    state_of(node)->lacks_subnets = lacks;
    mem_free(zone);
    mem_free(rack);
    mem_free(pairs);
}

static void
update(struct worker *worker)
{
    struct node *node = worker_node(worker);
    struct failover *failover = state_of(node);
    bool is_unavailable = atomic_load(&node_shared(node)->is_unavailable);
    bool is_stopping = node_is_stopping(node), leaves = false;
    int64_t now_ms = worker_env(worker)->now_ms;
    struct roster fresh = {0};

    failover->endpoint.state = is_unavailable ? ENDPOINT_UNAVAILABLE
                               : is_stopping  ? ENDPOINT_STOPPING
                                              : ENDPOINT_SERVING;
    read_subnets(node);
    if (node_ring(node) != NULL)
        leaves = list_members(worker, &fresh);
    else
        list_alone(node, &fresh);
    replace_roster(failover, fresh, now_ms);
    atomic_store(&failover->has_successor, roster_has_successor(&fresh));
    note_since(&failover->unavailable_ms, is_unavailable, now_ms);
    note_since(&failover->sick_ms, should_shed_clients(node_ring(node), &fresh),
               now_ms);
    note_since(&failover->stopping_ms, is_stopping, now_ms);
    note_since(&failover->departing_ms, is_stopping || leaves, now_ms);
}

/* ---- the sessions ---- */

/* What one tick has to do. */
struct visit {
    bool has_sentinel, publishes, is_departing, is_unavailable;
    bool awaits_quorum, has_recovered;
    int64_t stopping_ms; /* older connections are closed; INT64_MIN: none */
    bool must_wait;
    struct reply text;
};

static bool
is_between_requests(const struct session *session)
{
    return session_is_done(session) && session->client.ops == NULL &&
           session->blocked == NULL &&
           session->query.used == session->query_at &&
           session->out.used == session->out_at;
}

static bool
can_fail_over(const struct visit *visit, const struct client *client)
{
    return (visit->has_sentinel || client->sees_roles) &&
           moves_is_application(client);
}

/* A short outage is only a delay. The node becomes available a little after its
 * sets have their quorum again, so an outage that has just ended counts too. */
static bool
awaits_quorum(const struct node *node, int64_t since_ms, int64_t now_ms)
{
    const struct sets_status *status = sets_status(ring_sets(node_ring(node)));
    int64_t ends_ms = status->wait_ends_ms; /* first: it is published last */
    int64_t outage_ms = status->outage_ms;

    if (now_ms - since_ms >= KEEP_MS) return false;
    return outage_ms == INT64_MAX ? now_ms + LEAD_MS < ends_ms
                                  : outage_ms >= since_ms;
}

/* A connection to a stopping node is closed between two requests, so
 * that none is left in doubt, and only once, in case the client comes back
 * here. */
static bool
must_close(const struct visit *visit, const struct session *session)
{
    const struct client *client = &session->client;

    if (sentinel_is_subscribed(client)) return visit->is_unavailable;
    if (!can_fail_over(visit, client)) return false;
    /* A late client has left already, and its deletes must still run. */
    if (visit->is_unavailable)
        return !visit->awaits_quorum && client->late.cause == LATE_NONE;
    return client->created_ms <= visit->stopping_ms &&
           client->moves.mode == MOVES_OFF && is_between_requests(session);
}

/* Commands under way outlive their session, but deletes may also wait in its
 * input. They run if the quorum returns in time. */
static void
close_session(struct worker *worker, struct session *session)
{
    struct client *client = &session->client;

    if (client->dismissal == DISMISS_IF_REFUSED && session->is_stalled) {
        client->late = (struct lateness){LATE_NO_QUORUM, client->last_ms};
        client->dismissal = DISMISS_NOW;
    } else {
        client->flags |= CLIENT_KILLED;
    }
    worker_wake(worker, session);
}

static void
visit_session(struct worker *worker, struct visit *visit,
              struct session *session)
{
    struct directory *directory = &state_of(worker_node(worker))->directory;
    struct client *client = &session->client;

    if ((client->flags & CLIENT_KILLED) || client->dismissal == DISMISS_NOW)
        return;
    if (must_close(visit, session)) {
        close_session(worker, session);
        return;
    }
    if (visit->has_recovered) client->dismissal = DISMISS_NONE;
    if (visit->awaits_quorum && can_fail_over(visit, client))
        client->dismissal = DISMISS_IF_REFUSED;
    visit->text.out.used = 0;
    visit->text.proto = client->proto;
    if (visit->publishes && sentinel_is_subscribed(client)) {
        sentinel_publish(client, worker_shared(worker)->settings, directory,
                         &visit->text);
    }
    if (visit->is_departing) {
        visit->must_wait |=
            moves_notify(client, worker_env(worker), directory, &visit->text);
    }
    if (visit->text.out.used > 0) pushes_send(worker, session, &visit->text);
}

static void
visit_sessions(struct worker *worker)
{
    struct failover *failover = state_of(worker_node(worker));
    uint32_t publications = atomic_load(&failover->publications);
    int64_t settled_ms = worker_env(worker)->now_ms - SETTLE_MS;
    int64_t stopping_ms = atomic_load(&failover->stopping_ms);
    int64_t unavailable_ms = atomic_load(&failover->unavailable_ms);
    bool has_sentinel = failover->endpoint.sentinel_port != 0;
    bool closes = has_sentinel || failover->endpoint.role_port != 0;
    struct visit visit = {
        .has_sentinel = has_sentinel,
        .publishes = publications !=
                     failover->workers[worker_index(worker)].publications,
        .is_departing = atomic_load(&failover->departing_ms) != NEVER,
        .is_unavailable = closes && unavailable_ms <= settled_ms,
        .stopping_ms = closes && stopping_ms <= settled_ms &&
                               atomic_load(&failover->has_successor)
                           ? stopping_ms + SETTLE_MS
                           : INT64_MIN,
    };
    int64_t *kept_ms = &failover->workers[worker_index(worker)].kept_ms;
    struct session *session;

    visit.awaits_quorum = visit.is_unavailable &&
                          awaits_quorum(worker_node(worker), unavailable_ms,
                                        worker_env(worker)->now_ms);
    if (visit.awaits_quorum) *kept_ms = worker_env(worker)->now_ms;
    visit.has_recovered =
        *kept_ms != 0 && worker_env(worker)->now_ms - *kept_ms > AFTERMATH_MS;
    if (visit.has_recovered) *kept_ms = 0;
    if (!visit.publishes && !visit.is_departing && !visit.is_unavailable &&
        !visit.has_recovered && visit.stopping_ms == INT64_MIN)
        return;
    failover->workers[worker_index(worker)].publications = publications;
    reply_init(&visit.text);
    for (session = worker_sessions(worker); session != NULL;
         session = session->next)
        visit_session(worker, &visit, session);
    reply_deinit(&visit.text);
    if (visit.is_departing) {
        atomic_store(&failover->workers[worker_index(worker)].clear_ms,
                     visit.must_wait ? INT64_MIN : worker_env(worker)->now_ms);
    }
}

/* Move clients to a new node, or away from this one while it is sick. */
static void
spread_sessions(struct worker *worker)
{
    struct failover *failover = state_of(worker_node(worker));
    int64_t sick_ms = atomic_load(&failover->sick_ms);
    int64_t stable_ms = worker_env(worker)->now_ms -
                        (sick_ms != NEVER ? sick_ms : failover->roster_ms);
    struct session *session;

    if (!moves_is_spreading(worker_shared(worker)->settings, stable_ms,
                            sick_ms != NEVER))
        return;
    for (session = worker_sessions(worker); session != NULL;
         session = session->next) {
        if (!is_between_requests(session) ||
            !moves_is_misplaced(&session->client, worker_env(worker),
                                &failover->directory, stable_ms))
            continue;
        session->client.flags |= CLIENT_KILLED;
        worker_wake(worker, session);
    }
}

static void
failover_host_tick(struct worker *worker)
{
    if (state_of(worker_node(worker)) == NULL) return;
    if (worker_index(worker) == 0) update(worker);
    visit_sessions(worker);
    spread_sessions(worker);
}

bool
failover_host_has_clients(const struct node *node, int64_t now_ms)
{
    const struct failover *failover = state_of(node);
    int64_t since_ms;
    uint32_t i;

    if (failover == NULL ||
        !atomic_load(&node_shared(node)->has_movable_clients) ||
        !atomic_load(&failover->has_successor))
        return false;
    since_ms = atomic_load(&failover->departing_ms);
    if (since_ms == NEVER) {
        /* The next tick will notice the departure. */
        return node_is_stopping(node);
    }
    if (now_ms >= since_ms + moves_grace_ms(node_shared(node)->settings))
        return false;
    for (i = 0; i < node_worker_count(node); i++) {
        if (atomic_load(&failover->workers[i].clear_ms) < since_ms) return true;
    }
    return false;
}

void
failover_host_sentinel(struct cmd_call *call)
{
    sentinel_run(call, &state_of(worker_node(worker_of_call(call)))->directory);
}

void
failover_host_role(const struct cmd_call *call, struct role *role)
{
    sentinel_role(call, &state_of(worker_node(worker_of_call(call)))->directory,
                  role);
}

void
failover_host_take_name(struct node *node, struct bytes name)
{
    if (state_of(node) != NULL)
        sentinel_take_name(&state_of(node)->directory, name);
}

/* ---- start and end ---- */

static uint16_t
port_setting(const struct settings *settings, enum setting own,
             enum setting announced)
{
    if (settings_int(settings, own) == 0) return 0;
    return (uint16_t)settings_int(
        settings, settings_int(settings, announced) != 0 ? announced : own);
}

static void
read_endpoint(const struct settings *settings, struct member_endpoint *endpoint)
{
    char *host = settings_text(settings, SETTING_CLIENT_ANNOUNCE_ADDRESS);

    (void)snprintf(endpoint->host, sizeof(endpoint->host), "%s", host);
    mem_free(host);
    endpoint->sentinel_port = port_setting(settings, SETTING_SENTINEL_PORT,
                                           SETTING_SENTINEL_ANNOUNCE_PORT);
    endpoint->tls_port =
        port_setting(settings, SETTING_TLS_PORT, SETTING_CLIENT_ANNOUNCE_PORT);
    /* If the announced port is the one for TLS, the plain one is unknown. */
    if (endpoint->tls_port == 0 ||
        settings_int(settings, SETTING_CLIENT_ANNOUNCE_PORT) == 0) {
        endpoint->port =
            port_setting(settings, SETTING_PORT, SETTING_CLIENT_ANNOUNCE_PORT);
    }
}

static void
failover_host_start(struct node *node, const struct node_config *config)
{
    const struct settings *settings = config->settings;
    struct failover *failover;

    if (settings_int(settings, SETTING_SENTINEL_PORT) == 0 &&
        settings_int(settings, SETTING_ROLE_PORT) == 0 &&
        !maintenance_is_enabled(settings))
        return;
    failover = node_add_state(node, SERVICE_FAILOVER, sizeof(*failover));
    failover->departing_ms = failover->stopping_ms = NEVER;
    failover->unavailable_ms = failover->sick_ms = NEVER;
    read_endpoint(settings, &failover->endpoint);
    failover->endpoint.role_port =
        port_setting(settings, SETTING_ROLE_PORT, SETTING_ROLE_ANNOUNCE_PORT);
}

static void
failover_host_end(struct node *node)
{
    if (state_of(node) == NULL) return;
    mem_free(state_of(node)->directory.roster.nodes);
    mem_free(state_of(node)->directory.former.nodes);
}

const struct service failover_host_service = {
    .id = SERVICE_FAILOVER,
    .start = failover_host_start,
    .tick = failover_host_tick,
    .release = failover_host_end,
};
