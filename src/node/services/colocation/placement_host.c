#include "node/services/colocation/placement_host.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "cluster/topology/key_rules/key_transfer.h"
#include "cluster/topology/mover.h"
#include "cluster/topology/topology.h"
#include "cluster/topology/vote.h"
#include "node/services/service/api.h"
#include "node/services/settings/pinned.h"
#include "storage/log/log.h"
#include "storage/store/moving.h"
#include "storage/store/pinning.h"
#include "storage/store/watch.h"

#include <stdio.h>

enum {
    POLL_MS = 2,
    SLOW_POLL_MS = 100, /* once a phase has had nothing to do for this long: */
    QUIET_MS = 1000,
    SURVEY_ENTRIES = 4096, /* in one turn */
    RESCUE_MS = 5000,      /* between requests */
    BYTES_PER_KEY = 2048,
    MAXMEMORY_SHARE = 4,
    /* Of a single key that moves. */
    KEY_BYTES_MAX = 4 << 20,
    MANUAL_KEY_BYTES_MAX = 256 << 20,
    KEY_SHARE = 32,
};

/* What this node waits for before it confirms a round. */
struct probe {
    uint64_t round;
    uint64_t turns[64];
    bool has_turned;
    struct buf leases;     /* struct old_lease */
    uint64_t log_position; /* 0: not known yet */
};

struct old_lease {
    uint64_t owner;
    uint32_t slot;
};

struct placement_host {
    _Atomic bool is_active; /* the mover needs turns */
    _Atomic bool has_news;  /* and one at once */
    /* Under the ring's lock: the client that waits for the request. */
    uint64_t client_id; /* 0: none */
    uint32_t client_worker;
    const char *error_lead;
    _Atomic bool has_answer;

    /* Worker 0. */
    struct placement *applied; /* owned; the store has it */
    uint64_t epoch;            /* of the layout that it has followed */
    int64_t next_ms, worked_ms, rescue_ms;
    _Atomic bool needs_rescue;
    struct survey survey;
    struct probe probe;
    struct key_transfer *transfer; /* owned */
    uint64_t step_serial;
    struct client client;
    struct reply reply;
};

static struct placement_host *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_PLACEMENT);
}

/* ---- Following the layout ---- */

static void
apply(struct ring *ring, struct placement *placement)
{
    struct placement_host *host = state_of(ring);
    struct cmd_shared *shared = ring_shared(ring);
    bool is_moving = placement->phase >= PLACEMENT_HOLDING;

    if (host->applied == NULL || placement->phase == PLACEMENT_PENDING ||
        host->applied->change.id != placement->change.id)
        host->survey = (struct survey){.has_no_strays = host->applied != NULL &&
                                                        !host->needs_rescue};
    if (is_moving && !cmd_keys_are_moving(shared)) shared->move_era++;
    store_set_placement(shared->store, placement);
    if (placement->phase == PLACEMENT_STABLE && cmd_keys_are_moving(shared))
        shared->move_era++;
    ring_retire_placement(ring, host->applied);
    host->applied = placement;
    host->is_active = true;
    pinned_show(ring_node(ring), placement->rules.pinned);
}

/* Call between ring_enter and ring_leave. */
static struct placement *
take_placement(struct ring *ring)
{
    const struct layout *layout = members_layout(ring_members(ring));

    if (layout == NULL || layout->epoch == state_of(ring)->epoch) return NULL;
    state_of(ring)->epoch = layout->epoch;
    return layout->placement != NULL ? placement_copy(layout->placement) : NULL;
}

void
placement_host_start(struct ring *ring)
{
    struct placement_host *host =
        node_add_state(ring_node(ring), SERVICE_PLACEMENT, sizeof(*host));
    struct placement *placement = take_placement(ring);

    topology_mover(ring_topology(ring))->store = ring_shared(ring)->store;
    client_init(&host->client, 0, 0);
    host->client.quorum.mode = MODE_STRICT;
    reply_init(&host->reply);
    if (placement != NULL) apply(ring, placement);
}

void
placement_host_follow(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct placement *placement;

    ring_enter(worker);
    placement = take_placement(ring);
    ring_leave(worker);
    if (placement == NULL) return;
    if (store_is_switching(worker_shared(worker)->store))
        sets_note_delay(ring_sets(ring), worker_env(worker)->now_ms);
    apply(ring, placement);
    state_of(ring)->worked_ms = state_of(ring)->next_ms =
        worker_env(worker)->now_ms;
}

/* Outside a move, strays come from a snapshot with other rules. */
void
placement_host_after_load(struct node *node)
{
    struct placement_host *host = state_of(node_ring(node));
    struct store *store = node_shared(node)->store;

    if (host->applied->phase >= PLACEMENT_HOLDING || !store_has_strays(store))
        return;
    if (!ring_is_active(node_ring(node))) {
        (void)store_rehome(store, REHOME_MOVE);
        return;
    }
    host->needs_rescue = true;
    host->is_active = true;
}

/* ---- Confirming a round ---- */

static void
note_leases(struct probe *probe, struct cmd_shared *shared)
{
    for (uint32_t slot = 0;
         slot < store_slot_count(shared->store) && leases_any(&shared->leases);
         slot++) {
        struct old_lease lease = {.slot = slot};

        if (!store_is_leased(shared->store, slot)) continue;
        lease.owner = leases_holder(&shared->leases, slot).owner;
        if (lease.owner != 0)
            buf_must_add(&probe->leases, &lease, sizeof(lease));
    }
}

/* Only a transaction that has leased a key before it was held may commit it. */
static bool
has_old_leases(const struct probe *probe, struct cmd_shared *shared)
{
    const struct old_lease *leases = (const void *)probe->leases.data;

    for (size_t i = 0; i < probe->leases.used / sizeof(*leases); i++) {
        if (leases_holder(&shared->leases, leases[i].slot).owner ==
            leases[i].owner)
            return true;
    }
    return false;
}

static bool
has_synced(struct probe *probe, const struct cmd_shared *shared)
{
    struct log *log = atomic_load(&shared->log);

    if (log == NULL) return true;
    if (probe->log_position == 0 || probe->log_position > log_position(log)) {
        probe->log_position = log_position(log);
        log_force_sync(log);
    }
    return log_synced(log) >= probe->log_position;
}

static bool
is_ready(struct worker *worker, uint64_t round)
{
    struct node *node = worker_node(worker);
    struct placement_host *host = state_of(node_ring(node));
    const struct sets_status *status = sets_status(ring_sets(node_ring(node)));
    struct probe *probe = &host->probe;

    if (probe->round != round) {
        buf_deinit(&probe->leases);
        *probe = (struct probe){.round = round};
        retired_note_turns(node, probe->turns);
        ring_rouse_all(worker);
    }
    if (!retired_have_turned(node, probe->turns)) return false;
    if (!probe->has_turned && host->applied->phase == PLACEMENT_HOLDING)
        note_leases(probe, node_shared(node));
    probe->has_turned = true;
    if (placement_has_next(host->applied) &&
        (status->has_undelivered || status->hint_count > 0 ||
         has_old_leases(probe, node_shared(node))))
        return false;
    if (host->applied->phase == PLACEMENT_PENDING &&
        (host->survey.slot < store_slot_count(node_shared(node)->store) ||
         atomic_load(&ring_view(node_ring(node))->unsettled) > 0))
        return false;
    return has_synced(probe, node_shared(node));
}

/* ---- Moving keys ---- */

static void
end_transfer(struct ring *ring)
{
    struct placement_host *host = state_of(ring);
    const struct cmd_router *router =
        worker_env(node_worker(ring_node(ring), 0))->coordinator;

    if (host->transfer == NULL) return;
    router->forget(router->self, &host->client);
    key_transfer_free(host->transfer);
    host->transfer = NULL;
    reply_deinit(&host->reply);
    reply_init(&host->reply);
}

/* Call between ring_enter and ring_leave. */
static void
begin_transfer(struct ring *ring, enum mover_step step)
{
    const struct layout *layout = members_layout(ring_members(ring));
    enum move_verb verb = step == MOVER_COPY     ? MOVE_READ_LEAVING
                          : step == MOVER_RESCUE ? MOVE_READ_STRAYS
                                                 : MOVE_DROP_STRAYS;

    state_of(ring)->transfer =
        key_transfer_new(verb, layout->placement->change.id, layout->sets);
}

/* Send one command in a turn, so that clients run in between. Return true at
 * the end. */
static bool
run_transfer(struct worker *worker)
{
    struct placement_host *host = state_of(worker_ring(worker));
    const struct cmd_router *router = worker_env(worker)->coordinator;
    struct bytes args[KEY_TRANSFER_ARGS];
    struct cmd_call call = {.env = worker_env(worker),
                            .client = &host->client,
                            .args = args,
                            .arg_count = KEY_TRANSFER_ARGS,
                            .reply = &host->reply,
                            .store = worker_shared(worker)->store,
                            .wall_ms = worker_env(worker)->wall_ms};

    if (host->client.ops != NULL &&
        !router->collect(router->self, &host->client, &host->reply.out,
                         SIZE_MAX))
        return false;
    if (host->reply.out.used > 0)
        key_transfer_reply(host->transfer, buf_bytes(&host->reply.out));
    host->reply.out.used = 0;
    host->client.flags = CLIENT_AUTHENTICATED;
    if (!key_transfer_next(host->transfer, args)) return true;
    call.spec = cmd_find(args, KEY_TRANSFER_ARGS);
    router->run(router->self, &call, false);
    return false;
}

/* A node that is the last of its ring has no sets. */
static const char *
move_alone(struct store *store, enum mover_step step)
{
    enum rehoming how = step == MOVER_COPY     ? REHOME_COPY
                        : step == MOVER_RESCUE ? REHOME_MOVE
                                               : REHOME_DROP;

    return store_rehome(store, how) ? NULL : "a key could not be copied";
}

static void
run_step(struct worker *worker, enum mover_step step)
{
    struct ring *ring = worker_ring(worker);
    struct placement_host *host = state_of(ring);
    const char *failure;

    if (worker_env(worker)->router == NULL) {
        failure = move_alone(worker_shared(worker)->store, step);
    } else if (run_transfer(worker)) {
        failure = key_transfer_failure(host->transfer);
    } else {
        return;
    }
    end_transfer(ring);
    ring_enter(worker);
    mover_end_step(topology_mover(ring_topology(ring)), host->step_serial,
                   failure);
    ring_leave(worker);
    host->next_ms = worker_env(worker)->now_ms;
}

/* ---- Requests ---- */

struct rule_limits
placement_host_limits(const struct ring *ring)
{
    uint64_t keys = (uint64_t)ring_setting(ring, SETTING_COLOCATION_MAX_KEYS);
    uint64_t memory = (uint64_t)ring_setting(ring, SETTING_MAXMEMORY);

    if (memory == 0) memory = UINT64_MAX;
    return (struct rule_limits){
        .keys = keys,
        .bytes = min_u64(keys * BYTES_PER_KEY, memory / MAXMEMORY_SHARE),
        .key_bytes = min_u64(KEY_BYTES_MAX, memory / KEY_SHARE),
        .manual_key_bytes = min_u64(MANUAL_KEY_BYTES_MAX, memory / KEY_SHARE)};
}

bool
placement_host_is_rescuing(const struct node *node)
{
    const struct placement *placement =
        store_placement(node_shared(node)->store);

    return state_of(node_ring(node))->needs_rescue ||
           (placement != NULL && placement->change.verb == RULE_RESCUE &&
            placement->phase != PLACEMENT_STABLE);
}

void
placement_host_rouse(struct ring *ring)
{
    state_of(ring)->is_active = true;
    state_of(ring)->has_news = true;
}

void
placement_host_ask(struct cmd_call *call, const struct rule_change *change,
                   const char *lead)
{
    struct worker *worker = worker_of_call(call);
    struct ring *ring = worker_ring(worker);
    struct placement_host *host = state_of(ring);
    const char *why = NULL;

    ASSERT(!call->is_in_exec);
    if (!cmd_has_connection(call)) return;
    if (atomic_load(&call->env->shared->is_loading))
        why = "this node is still loading";
    ring_enter(worker);
    if (why == NULL && host->client_id != 0)
        why = "another client of this node is changing the rules";
    if (why == NULL) {
        mover_request(topology_mover(ring_topology(ring)), change,
                      call->env->now_ms);
        host->client_id = call->client->id;
        host->client_worker = worker_index(worker);
        host->error_lead = lead;
        call->client->flags |= CLIENT_WAITING;
        placement_host_rouse(ring);
    }
    ring_leave(worker);
    if (why != NULL) reply_errorf(call->reply, "%s%s", lead, why);
    if (why == NULL && worker_index(worker) != 0) ring_rouse(worker, 0);
}

bool
placement_host_is_idle(const struct ring *ring)
{
    return !state_of(ring)->is_active;
}

void
placement_host_offer(struct worker *worker, const struct rule_change *change)
{
    struct ring *ring = worker_ring(worker);
    struct mover *mover = topology_mover(ring_topology(ring));

    ring_enter(worker);
    if (state_of(ring)->client_id == 0 &&
        mover->request.outcome != MOVER_WAITING) {
        mover_request(mover, change, worker_env(worker)->now_ms);
        placement_host_rouse(ring);
    }
    ring_leave(worker);
    if (worker_index(worker) != 0) ring_rouse(worker, 0);
}

static void
answer_client(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct placement_host *host = state_of(ring);
    const struct mover *mover = topology_mover(ring_topology(ring));
    char text[2 * PLACEMENT_TEXT_BYTES] = "+OK\r\n";
    struct session *session = worker_sessions(worker);
    uint64_t id = 0;

    ring_enter(worker);
    if (host->has_answer && host->client_worker == worker_index(worker)) {
        id = host->client_id;
        host->client_id = 0;
        host->has_answer = false;
        if (mover->request.outcome != MOVER_DONE)
            (void)snprintf(text, sizeof(text), "-%s%s\r\n",
                           mover->request.outcome == MOVER_FAILED
                               ? host->error_lead
                               : "UNCERTAIN the change may still take effect: ",
                           mover->request.why);
    }
    ring_leave(worker);
    while (id != 0 && session != NULL && session->client.id != id)
        session = session->next;
    if (id == 0 || session == NULL) return;
    session_finish(session, worker_env(worker), bytes_str(text));
    worker_wake(worker, session);
}

/* ---- Turns ---- */

static void
ask_for_rescue(struct worker *worker)
{
    struct placement_host *host = state_of(worker_ring(worker));

    if (host->applied->phase == PLACEMENT_CLEANING) host->needs_rescue = false;
    if (!host->needs_rescue || worker_env(worker)->now_ms < host->rescue_ms)
        return;
    host->rescue_ms = worker_env(worker)->now_ms + RESCUE_MS;
    placement_host_offer(worker, &(struct rule_change){.verb = RULE_RESCUE});
}

/* What the mover wants of this node. */
struct orders {
    uint64_t round, serial;
    enum mover_step step;
    bool has_majority, gathers;
};

static uint32_t
find_unreachable(const struct ring *ring)
{
    const struct layout *layout = members_layout(ring_members(ring));

    for (uint32_t i = 0; layout != NULL && i < layout->count; i++) {
        uint32_t number = layout->members[i].number;

        if (number != ring_view(ring)->self &&
            !(ring_view_health(ring_view(ring), number) & PEER_REACHABLE))
            return number;
    }
    return RING_NOBODY;
}

/* Call between ring_enter and ring_leave. */
static struct orders
run_mover(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct placement_host *host = state_of(ring);
    struct mover *mover = topology_mover(ring_topology(ring));
    struct orders orders = {.has_majority =
                                vote_has_majority(ring_members(ring))};

    topology_move(ring_topology(ring),
                  (struct mover_input){
                      .now_ms = worker_env(worker)->now_ms,
                      .wall_ms = worker_env(worker)->wall_ms,
                      .pinned = store_pinned_dbs(worker_shared(worker)->store),
                      .unreachable = find_unreachable(ring),
                      .limits = placement_host_limits(ring)});
    if (mover->request.change.verb == RULE_RESCUE &&
        mover->request.outcome == MOVER_DONE)
        host->needs_rescue = false;
    host->has_answer =
        host->client_id != 0 && mover->request.outcome != MOVER_WAITING;
    host->is_active = mover_is_active(mover) || host->needs_rescue;
    if (host->epoch != members_epoch(ring_members(ring))) return orders;
    orders.round = mover_probe(mover);
    orders.gathers = mover->probe.gathers;
    orders.step = mover_step(mover, &orders.serial);
    if (orders.step < MOVER_COPY || orders.step > MOVER_DROP)
        orders.step = MOVER_IDLE;
    if (orders.step != MOVER_IDLE && host->transfer == NULL) {
        begin_transfer(ring, orders.step);
        host->step_serial = orders.serial;
    }
    return orders;
}

static void
confirm(struct worker *worker, uint64_t round)
{
    struct ring *ring = worker_ring(worker);
    const struct survey *survey = &state_of(ring)->survey;

    ring_enter(worker);
    mover_confirm(topology_mover(ring_topology(ring)), round,
                  &(struct mover_census){survey->keys, survey->bytes,
                                         survey->largest, survey->has_strays,
                                         survey->largest_key});
    ring_leave(worker);
}

static void
work(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct placement_host *host = state_of(ring);
    struct store *store = worker_shared(worker)->store;
    int64_t now_ms = worker_env(worker)->now_ms;
    struct orders orders;

    if (host->needs_rescue) {
        /* The change may have begun while the strays were being loaded. */
        if (host->survey.has_no_strays) host->survey = (struct survey){0};
        ask_for_rescue(worker);
    }
    ring_enter(worker);
    orders = run_mover(worker);
    ring_leave(worker);
    if (host->has_answer) ring_rouse_all(worker);
    /* Held commands wait as long as the ring can end the hold. */
    if (store_is_switching(store) && orders.has_majority)
        sets_note_delay(ring_sets(ring), now_ms);
    if (host->applied != NULL && host->applied->phase != PLACEMENT_STABLE &&
        !store_survey(store, &host->survey, SURVEY_ENTRIES))
        host->worked_ms = now_ms;
    if (orders.round != 0 && is_ready(worker, orders.round)) {
        if (orders.gathers) watch_stamp_move(store);
        confirm(worker, orders.round);
    }
    if (orders.step != MOVER_IDLE) host->worked_ms = now_ms;
    host->next_ms =
        now_ms + (now_ms - host->worked_ms < QUIET_MS ? POLL_MS : SLOW_POLL_MS);
    if (orders.step == MOVER_IDLE || orders.serial != host->step_serial) {
        end_transfer(ring);
    } else {
        run_step(worker, orders.step);
    }
}

void
placement_host_turn(struct worker *worker)
{
    struct placement_host *host = state_of(worker_ring(worker));

    if (UNLIKELY(host->is_active) && worker_index(worker) == 0 &&
        !atomic_load(&worker_shared(worker)->is_loading) &&
        (atomic_exchange(&host->has_news, false) ||
         worker_env(worker)->now_ms >= host->next_ms))
        work(worker);
    if (UNLIKELY(host->has_answer)) answer_client(worker);
}

static int64_t
placement_host_deadline_ms(const struct worker *worker)
{
    const struct placement_host *host =
        node_state(worker_node(worker), SERVICE_PLACEMENT);

    if (LIKELY(!host->is_active) ||
        atomic_load(&worker_shared(worker)->is_loading))
        return INT64_MAX;
    return host->has_news ? 0 : host->next_ms;
}

bool
placement_host_is_client(const struct ring *ring, const struct client *client)
{
    return client == &state_of(ring)->client;
}

bool
placement_host_collects(struct ring *ring, const struct client *client)
{
    if (LIKELY(!placement_host_is_client(ring, client))) return false;
    state_of(ring)->has_news = true;
    return true;
}

static void
placement_host_stop(struct worker *worker)
{
    end_transfer(worker_ring(worker));
}

static void
placement_host_free(struct node *node)
{
    struct placement_host *host = node_state(node, SERVICE_PLACEMENT);

    client_deinit(&host->client);
    reply_deinit(&host->reply);
    buf_deinit(&host->probe.leases);
    mem_free(host->applied);
}

const struct service placement_host_service = {
    .id = SERVICE_PLACEMENT,
    .deadline_ms = placement_host_deadline_ms,
    .stop = placement_host_stop,
    .release = placement_host_free,
};
