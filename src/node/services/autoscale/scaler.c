/*
 * Loads travel as member gauges, and the task as a line of the ring-wide text.
 * Hook commands are read only from this node's immutable settings: peers learn
 * that a hook exists, never what it runs. The ring lock guards the state.
 */
#include "node/services/autoscale/scaler.h"

#include "base/memory.h"
#include "cluster/topology/gauges.h"
#include "cluster/topology/plan.h"
#include "cluster/topology/scale_policy/autoscale.h"
#include "cluster/topology/topology.h"
#include "node/services/autoscale/load_meter.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/events.h"

#include <math.h>
#include <stdio.h>

static const struct bytes task_name = {"scale-task", 10};

struct scaler {
    struct autoscale machine;
    struct load_meter meter; /* only worker 0 uses it */
    uint64_t last_change;    /* the id of the layout's, at the last look */
    char refusal[TOPOLOGY_TEXT_BYTES];
};

static struct scaler *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_SCALER);
}

/* ---- this node's load ---- */

bool
scaler_needs_cores(const struct node *node)
{
    return node_ring(node) != NULL &&
           (ring_view(node_ring(node))->auto_copies != 0 ||
            ring_setting(node_ring(node), SETTING_AUTOSCALE) != AUTOSCALE_NO);
}

bool
scaler_has_task(const struct ring *ring)
{
    return state_of(ring) == NULL ||
           state_of(ring)->machine.task.kind != SCALE_TASK_NONE ||
           state_of(ring)->machine.task.postponed.count > 0;
}

void
scaler_set_cores(struct node *node, double cores)
{
    if (node_ring(node) != NULL && state_of(node_ring(node)) != NULL)
        state_of(node_ring(node))->meter.cores = cores;
}

static uint64_t
own_flags(const struct ring *ring)
{
    const struct settings *settings = ring_shared(ring)->settings;
    uint64_t flags = FLAG_VALID;

    if (atomic_load(&ring_view(ring)->unsettled) == 0) flags |= FLAG_SYNCED;
    if (ring_reports_full_log(ring)) flags |= FLAG_LOG_REFUSES;
    if (!cmd_has_level(ring_shared(ring), FEATURE_LEVEL_13) &&
        (settings_int(settings, SETTING_MULTI_KEY_ISOLATION) ||
         settings_int(settings, SETTING_PIPELINE_ORDER) == ORDER_STRICT))
        flags |= FLAG_WANTS_ONE_LOG;
    if (node_effects(ring_node(ring))->hook_start == NULL) return flags;
    if (!settings_is_default(settings, SETTING_SCALE_OUT_COMMAND))
        flags |= FLAG_OUT_HOOK;
    if (!settings_is_default(settings, SETTING_SCALE_IN_COMMAND))
        flags |= FLAG_IN_HOOK;
    return flags;
}

/* `kula-ctl replicas auto` says that the cache will not fill again. */
static void
heed_operator(struct scaler *scaler, const struct layout *layout)
{
    if (layout == NULL || layout->changes[0] == scaler->last_change) return;
    scaler->last_change = layout->changes[0];
    if (layout->kind == TOPOLOGY_REPLICAS &&
        layout->source == TOPOLOGY_OPERATOR && layout->replicas.is_auto)
        scaler->meter.has_evicted = false;
}

/* ---- the state machine's input ---- */

static struct scale_config
read_config(const struct ring *ring)
{
    static const enum setting marks[SCALE_SIGNALS][2] = {
        {SETTING_SCALE_CPU_HIGH, SETTING_SCALE_CPU_LOW},
        {SETTING_SCALE_OPS_HIGH, SETTING_SCALE_OPS_LOW},
        {SETTING_SCALE_MEMORY_HIGH, SETTING_SCALE_MEMORY_LOW},
    };
    int64_t mode = ring_setting(ring, SETTING_AUTOSCALE);
    struct scale_config config = {
        .is_enabled = mode != AUTOSCALE_NO,
        .is_dry_run = mode == AUTOSCALE_DRY_RUN,
        .min_nodes = (uint32_t)max_u64(
            (uint64_t)ring_setting(ring, SETTING_SCALE_MIN_NODES),
            ring_replicas(ring)->is_auto
                ? RING_AUTO_COPIES
                : ring_replicas_total(ring_replicas(ring))),
        .max_nodes = (uint32_t)ring_setting(ring, SETTING_SCALE_MAX_NODES),
        .copies = ring_replicas_total(ring_replicas(ring)),
        .is_auto = ring_replicas(ring)->is_auto,
        .undivided_sizes = copies_by_size(ring_members(ring),
                                          topology_load(ring_topology(ring))),
        .window_ms = ring_setting(ring, SETTING_SCALE_WINDOW) * 1000,
        .cooldown_ms = ring_setting(ring, SETTING_SCALE_COOLDOWN) * 1000,
        .hook_timeout_ms =
            ring_setting(ring, SETTING_SCALE_COMMAND_TIMEOUT) * 1000,
        .node_timeout_ms = ring_node_timeout_ms(ring),
    };
    uint32_t i;

    for (i = 0; i < SCALE_SIGNALS; i++) {
        config.high[i] = (uint64_t)ring_setting(ring, marks[i][0]);
        config.low[i] = (uint64_t)ring_setting(ring, marks[i][1]);
        if (config.low[i] == 0) config.low[i] = (config.high[i] + 1) / 2;
    }
    return config;
}

static void
read_member(const struct ring *ring, const struct member_view *view,
            struct scale_node *node)
{
    const uint64_t *gauges = view->extras->gauges;
    struct scale_identity *identity = &node->identity;
    uint32_t i;

    *node = (struct scale_node){.identity.number = view->number,
                                .era = view->era,
                                .role = SCALE_REMOVED};
    if (view->health == MEMBER_REMOVED) return;
    identity->port = view->facts->port;
    identity->bus_port = view->facts->bus_port;
    (void)snprintf(identity->host, sizeof(identity->host), "%s",
                   view->facts->host);
    (void)snprintf(identity->name, sizeof(identity->name), "%s",
                   view->extras->name);
    node->role = topology_is_spare(ring_topology(ring), view) ? SCALE_SPARE
                                                              : SCALE_OWNER;
    if (plan_is_drained(ring_members(ring), view->number))
        node->role = SCALE_DRAINED;
    node->datacenter = ring_name_hash(bytes_str(view->facts->dc));
    node->is_up =
        view->health == MEMBER_UP && (gauges[GAUGE_FLAGS] & FLAG_VALID);
    node->is_synced = view->facts->phase == MEMBER_NORMAL &&
                      (gauges[GAUGE_FLAGS] & FLAG_SYNCED);
    node->load = (struct scale_load){
        .traffic = gauges_unpack_traffic(gauges[GAUGE_TRAFFIC]),
        .data_bytes = gauges[GAUGE_DATA],
        .free_bytes = gauges[GAUGE_FREE],
        .has_out_hook = gauges[GAUGE_FLAGS] & FLAG_OUT_HOOK,
        .has_in_hook = gauges[GAUGE_FLAGS] & FLAG_IN_HOOK,
        .started_as_spare = view->extras->is_spare,
    };
    for (i = 0; i < SCALE_SIGNALS; i++)
        node->load.signals[i] = min_u64(gauges[i], UINT32_MAX);
}

static void
step(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    uint32_t count = members_count(ring_members(ring)), i;
    struct scale_node *nodes = mem_must_array(NULL, count, sizeof(*nodes));
    char *ring_name =
        settings_text(worker_shared(worker)->settings, SETTING_RING_NAME);
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    struct scale_view view = {
        .config = read_config(ring),
        .ring_name = ring_name,
        .nodes = nodes,
        .self = members_self_number(ring_members(ring)),
        .is_changing = topology_is_busy(ring_topology(ring)),
        .now_ms = worker_env(worker)->now_ms,
    };
    struct member_view member;

    for (i = 0; i < count; i++) {
        if (members_at(ring_members(ring), i, &member) && member.number != 0)
            read_member(ring, &member, &nodes[view.node_count++]);
    }
    pairs_take(pairs, agreed_text(ring));
    autoscale_step(&state_of(ring)->machine, &view,
                   pairs_value(pairs, task_name));
    mem_free(pairs);
    mem_free(ring_name);
    mem_free(nodes);
}

/* ---- its effects ---- */

static bool
is_draining(const struct ring *ring, uint32_t number)
{
    struct member_view view;
    uint32_t i;

    for (i = 0; members_at(ring_members(ring), i, &view); i++) {
        const char *role;

        if (view.number != number || view.health == MEMBER_REMOVED) continue;
        role = topology_role(ring_topology(ring), &view);
        return !strcmp(role, "leaving") || !strcmp(role, "retiring");
    }
    return false;
}

static const char *
on_propose(void *self, enum autoscale_change change, const uint32_t *numbers,
           uint32_t count, const char *reason)
{
    static const enum topology_kind kinds[] = {
        [AUTOSCALE_PROMOTE] = TOPOLOGY_PROMOTE,
        [AUTOSCALE_RETIRE] = TOPOLOGY_RETIRE,
        [AUTOSCALE_LEAVE] = TOPOLOGY_LEAVE,
        [AUTOSCALE_CANCEL] = TOPOLOGY_CANCEL,
    };
    struct ring *ring = worker_ring(self);
    struct topology_request request = {.kind = kinds[change],
                                       .source = TOPOLOGY_AUTOSCALE};
    char *refusal = state_of(ring)->refusal;

    if (change == AUTOSCALE_CANCEL && !is_draining(ring, numbers[0]))
        return "the node is not draining";
    for (uint32_t i = 0; change != AUTOSCALE_CANCEL && i < count; i++)
        request.nodes[request.node_count++] = (uint16_t)numbers[i];
    (void)snprintf(request.reason, sizeof(request.reason), "%s", reason);
    return topology_propose(ring_topology(ring), &request, refusal) ? NULL
                                                                    : refusal;
}

static void
on_run_hook(void *self, enum scale_direction direction, struct bytes input)
{
    const struct node *node = worker_node(self);
    char *command =
        settings_text(node_shared(node)->settings,
                      direction == SCALE_OUT ? SETTING_SCALE_OUT_COMMAND
                                             : SETTING_SCALE_IN_COMMAND);

    node_effects(node)->hook_start(
        node_effects(node)->self, command, input,
        read_config(node_ring(node)).hook_timeout_ms);
    mem_free(command);
}

static void
on_save(void *self, struct bytes task)
{
    (void)agreed_put(self, task_name, task);
}

static void
on_event(void *self, const char *action, const char *text)
{
    events_record(self, EVENT_AUTOSCALE, action, "%s", text);
}

void
scaler_second(struct worker *worker, uint64_t ops_per_s)
{
    struct ring *ring = worker_ring(worker);
    uint64_t gauges[MEMBER_GAUGES] = {
        [SCALE_OPS] = ops_per_s, [GAUGE_FLAGS] = own_flags(ring)};

    if (atomic_load(&worker_shared(worker)->is_loading)) return;
    if (state_of(ring) == NULL) {
        ring_enter(worker);
        (void)node_add_state(ring_node(ring), SERVICE_SCALER,
                             sizeof(struct scaler));
        state_of(ring)->machine.effects = (struct autoscale_effects){
            on_propose, on_run_hook, on_save, on_event, worker};
        ring_leave(worker);
    }
    load_meter_read(&state_of(ring)->meter, worker, gauges);
    ring_enter(worker);
    members_set_gauges(ring_members(ring), gauges);
    heed_operator(state_of(ring), members_layout(ring_members(ring)));
    if (members_self_number(ring_members(ring)) != 0) step(worker);
    ring_leave(worker);
}

static void
scaler_poll_hook(struct worker *worker)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    struct scaler *scaler = state_of(worker_ring(worker));
    const char *result;

    if (scaler == NULL || scaler->machine.running_hook == SCALE_STAY) return;
    result = effects->hook_poll(effects->self);
    if (result == NULL) return;
    ring_enter(worker);
    autoscale_hook_ended(&scaler->machine, result);
    ring_leave(worker);
}

bool
scaler_warns(const struct ring *ring, uint32_t owners,
             char advice[SCALE_ADVICE_BYTES])
{
    const struct scale_policy *policy;

    if (state_of(ring) == NULL) return false;
    policy = &state_of(ring)->machine.policy;
    if (owners <=
            max_u64(policy->owners, ring_replicas_total(ring_replicas(ring))) ||
        !scale_forecast_hurts(policy, owners - policy->owners))
        return false;
    scale_forecast_advise(policy, owners - policy->owners, advice);
    return true;
}

/* ---- KULA.SCALE ---- */

void
control_scale(struct cmd_call *call)
{
    static const char *const modes[] = {"no", "yes", "dry-run"};
    struct worker *worker = worker_of_call(call);
    const struct ring *ring = worker_ring(worker);
    struct autoscale machine = {.state = "starting"};
    struct reply *reply = call->reply;
    struct scale_config config;
    char advice[SCALE_ADVICE_BYTES] = "";
    enum scale_signal signal;

    ring_enter(worker);
    config = read_config(ring);
    if (state_of(ring) != NULL) machine = state_of(ring)->machine;
    (void)scaler_warns(ring, machine.policy.owners + 1, advice);
    ring_leave(worker);
    reply_map(reply, 9);
    control_put_text(reply, "mode",
                     modes[ring_setting(ring, SETTING_AUTOSCALE)]);
    control_put_text(reply, "state", machine.state);
    control_put_int(reply, "leader", machine.policy.leader);
    control_put_int(reply, "nodes", machine.policy.owners);
    control_put_int(reply, "spares", machine.policy.spares);
    control_put_int(reply, "min_nodes", config.min_nodes);
    control_put_int(reply, "max_nodes", config.max_nodes);
    reply_bulk_str(reply, "signals");
    reply_array(reply, SCALE_SIGNALS);
    for (signal = 0; signal < SCALE_SIGNALS; signal++) {
        const struct scale_reading *reading = &machine.policy.readings[signal];

        reply_map(reply, 7);
        control_put_text(reply, "name", scale_policy_signal_name(signal));
        control_put_text(reply, "unit", scale_policy_signal_unit(signal));
        control_put_int(reply, "mean", (uint64_t)round(reading->mean));
        control_put_int(reply, "low", config.low[signal]);
        control_put_int(reply, "high", config.high[signal]);
        control_put_int(reply, "peak", (uint64_t)round(reading->peak));
        control_put_int(reply, "node", reading->busiest);
    }
    control_put_text(reply, "advice", advice);
}

const struct service scaler_service = {
    .id = SERVICE_SCALER,
    .tick = scaler_poll_hook,
};
