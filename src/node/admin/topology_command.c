/*
 * KULA.TOPOLOGY STATUS
 * KULA.TOPOLOGY PRIMARIES ON|OFF node
 * KULA.TOPOLOGY PLAN|APPLY [FORCE] change [argument ...]
 *
 * APPLY replies with the plan as soon as the vote has started. STATUS on the
 * same node then shows the vote's outcome.
 */
#include "base/err.h"
#include "base/number.h"
#include "cluster/member/layout.h"
#include "cluster/topology/gauges.h"
#include "cluster/topology/plan.h"
#include "cluster/topology/shrinking.h"
#include "cluster/topology/topology.h"
#include "node/links/bus.h"
#include "node/reports/findings.h"
#include "node/services/autoscale/scaler.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "node/services/settings/primaries.h"
#include "node/services/settings/quorums.h"
#include "node/topology_host.h"

#include <math.h>
#include <stdio.h>

enum { QUOTED_MAX = 128 };

static const char usage[] =
    "ERR syntax: KULA.TOPOLOGY STATUS, PRIMARIES ON|OFF node, or "
    "PLAN|APPLY [FORCE] followed by "
    "LEAVE|REMOVE|PROMOTE|RETIRE node [node ...], REPLACE old new, WEIGHT node "
    "weight, REPLICAS count, REBALANCE, or CANCEL";

static bool
is_member(const struct member_view *view)
{
    return view->number != 0 && view->health != MEMBER_REMOVED;
}

/* ---- arguments ---- */

static bool
is_address(struct bytes word, const char *host, uint16_t port)
{
    char plain[BUS_ADDRESS_MAX], bracketed[BUS_ADDRESS_MAX + 2];

    (void)snprintf(plain, sizeof(plain), "%s:%u", host, port);
    (void)snprintf(bracketed, sizeof(bracketed), "[%s]:%u", host, port);
    return bytes_equal(word, bytes_str(plain)) ||
           bytes_equal(word, bytes_str(bracketed));
}

static bool
is_called(const struct member_view *view, struct bytes word)
{
    char id[NODE_ID_HEX];
    int64_t number;

    if (number_parse_int(word, &number)) return number == view->number;
    node_id_hex(&view->id, id);
    return bytes_equal(word, bytes_str(id)) ||
           (word.size > 0 &&
            bytes_equal(word, bytes_str(view->extras->name))) ||
           is_address(word, view->facts->host, view->facts->port) ||
           is_address(word, view->facts->host, view->facts->bus_port);
}

static bool
parse_node(struct reply *reply, const struct members *members,
           struct bytes word, uint16_t *number)
{
    struct member_view view;
    uint32_t matches = 0, i;

    for (i = 0; members_at(members, i, &view); i++) {
        if (!is_member(&view) || !is_called(&view, word)) continue;
        *number = (uint16_t)view.number;
        matches++;
    }
    if (matches == 1) return true;
    reply_errorf(reply, "ERR '%.*s' %s", (int)min_u64(word.size, QUOTED_MAX),
                 word.data,
                 matches == 0 ? "is not the number, name or address of a member"
                              : "matches several members; use the node number");
    return false;
}

static bool
has_arity(enum topology_kind kind, uint32_t count)
{
    if (kind == TOPOLOGY_CANCEL || kind == TOPOLOGY_REBALANCE)
        return count == 0;
    if (kind == TOPOLOGY_REPLICAS) return count == 1;
    if (kind == TOPOLOGY_REPLACE || kind == TOPOLOGY_WEIGHT) return count == 2;
    return kind != TOPOLOGY_JOIN && count >= 1 && count <= TOPOLOGY_NODES_MAX;
}

/* Parse all but the nodes, which begin at `*at`. Return an error, or NULL. */
static const char *
parse_change(const struct cmd_call *call, struct topology_request *request,
             uint32_t *at)
{
    struct bytes last = call->args[call->arg_count - 1];
    long double weight;
    uint32_t kind;

    request->is_forced =
        call->arg_count > 3 && bytes_is_nocase(call->args[2], "force");
    *at = request->is_forced ? 4 : 3;
    for (kind = 0; kind < TOPOLOGY_KINDS; kind++) {
        if (bytes_is_nocase(call->args[*at - 1],
                            topology_kind_name((enum topology_kind)kind)))
            request->kind = (enum topology_kind)kind;
    }
    request->node_count = call->arg_count - *at;
    if (!has_arity(request->kind, request->node_count)) return usage;
    if (request->kind == TOPOLOGY_WEIGHT) {
        request->node_count--;
        if (!number_parse_float(last, &weight) ||
            !(weight >= 0.01L && weight <= 1000))
            return "ERR the weight must be a number from 0.01 to 1000";
        request->weight = (double)weight;
    } else if (request->kind == TOPOLOGY_REPLICAS) {
        request->node_count--;
        if (ring_replicas_parse(last, &request->replicas) != ERR_OK)
            return "ERR replicas must be 'N' or 'DATACENTER:N ...', from 1 to "
                   "8 in total, or 'auto'";
    }
    return NULL;
}

/* ---- replies ---- */

struct movement {
    uint64_t copies; /* of slots, still to be made */
    uint16_t now[RING_NUMBERS], target[RING_NUMBERS]; /* slots by node number */
};

/* Frees the map, which may be NULL. */
static void
measure(struct ring_map *map, struct movement *movement)
{
    uint32_t slot, run, i;

    memset(movement, 0, sizeof(*movement));
    for (slot = 0; map != NULL && slot < ring_map_slot_count(map);
         slot += run) {
        const struct ring_list *now = ring_map_list(map, slot);
        const struct ring_list *target = ring_map_target(map, slot);

        run = ring_map_run(map, slot);
        for (i = 0; i < now->count; i++)
            movement->now[now->owners[i]] += (uint16_t)run;
        for (i = 0; i < target->count; i++) {
            movement->target[target->owners[i]] += (uint16_t)run;
            if (!ring_list_owns(now, target->owners[i]))
                movement->copies += run;
        }
    }
    ring_map_free(map);
}

/* From the data sizes that the live members last gossiped. */
static uint64_t
estimate_bytes(const struct members *members, const struct movement *movement)
{
    uint64_t bytes = 0, slots = 0;
    struct member_view view;
    uint32_t i;

    for (i = 0; members_at(members, i, &view); i++) {
        uint64_t payload = view.extras->gauges[GAUGE_PAYLOAD];

        if (view.health != MEMBER_UP || payload == 0) continue;
        bytes += payload;
        slots += movement->now[view.number];
    }
    if (slots == 0) return 0;
    return (uint64_t)((double)bytes / (double)slots * (double)movement->copies);
}

static void
put_weight(struct reply *reply, const char *name, const struct layout *layout,
           const struct member_view *view)
{
    const struct layout_member *member =
        layout != NULL ? layout_find(layout, view->number) : NULL;

    reply_bulk_str(reply, name);
    reply_bulkf(reply, "%g",
                member != NULL ? member->target.weight : view->facts->weight);
}

/* A member that is down stays, even if an earlier change has drained it. */
static bool
is_removed_by(const struct members *members, const struct layout *plan,
              uint32_t number)
{
    const struct layout_member *member = layout_find(plan, number);

    if (member == NULL) return layout_is_removed(plan, number);
    return member->is_leaving &&
           (member->is_active || plan_is_up(members, number));
}

/* `plan` is NULL for STATUS. */
static void
put_nodes(struct reply *reply, const struct ring *ring,
          const struct movement *movement, const struct layout *plan)
{
    struct member_view view;
    uint32_t count = 0, number;
    size_t place;

    reply_bulk_str(reply, "nodes");
    place = reply_defer(reply);
    for (number = 1; number < RING_NUMBERS; number++) {
        if (!members_by_number(ring_members(ring), number, &view) ||
            (!is_member(&view) && (plan == NULL || movement->now[number] == 0)))
            continue;
        count++;
        reply_map(reply, plan != NULL ? 8 : 6);
        control_put_int(reply, "number", number);
        control_put_text(reply, "name", view.extras->name);
        reply_bulk_str(reply, "address");
        reply_bulkf(reply, "%s:%u", view.facts->host, view.facts->port);
        if (plan != NULL) {
            control_put_int(reply, "slots_before", movement->now[number]);
            control_put_int(reply, "slots_after", movement->target[number]);
            control_put_int(reply, "is_removed",
                            is_removed_by(ring_members(ring), plan, number));
            put_weight(reply, "weight_before",
                       members_layout(ring_members(ring)), &view);
            put_weight(reply, "weight_after", plan, &view);
        } else {
            control_put_text(reply, "role",
                             topology_role(ring_topology(ring), &view));
            control_put_int(reply, "slots", movement->now[number]);
            control_put_int(reply, "target_slots", movement->target[number]);
        }
    }
    reply_set_array(reply, place, count);
}

static void
run_status(struct reply *reply, const struct ring *ring)
{
    static const char *const outcomes[] = {"none", "pending", "agreed",
                                           "failed"};
    const struct layout *layout = members_layout(ring_members(ring));
    bool is_changing = layout != NULL && layout->current != NULL;
    struct movement movement;
    const char *why;

    measure(members_map(ring_members(ring), ring_replicas(ring)), &movement);
    reply_map(reply, 9);
    control_put_int(reply, "epoch", members_epoch(ring_members(ring)));
    control_put_int(reply, "busy", topology_is_busy(ring_topology(ring)));
    control_put_text(reply, "change",
                     is_changing
                         ? topology_kind_name((enum topology_kind)layout->kind)
                         : "");
    control_put_text(reply, "description",
                     is_changing ? layout->description : "");
    control_put_int(reply, "slots_to_move", movement.copies);
    control_put_text(reply, "proposal",
                     outcomes[topology_outcome(ring_topology(ring), &why)]);
    control_put_text(reply, "error", why);
    control_put_int(reply, "replicas",
                    ring_replicas_total(ring_replicas(ring)));
    put_nodes(reply, ring, &movement, NULL);
}

/* Return the replicas for which R and W are set. */
static struct ring_replicas
nominal(struct ring_replicas replicas)
{
    if (replicas.is_auto) replicas.count = RING_AUTO_COPIES;
    return replicas;
}

/* Return the number of warnings written. */
static uint32_t
put_evictions(struct reply *reply, const struct ring *ring,
              const struct layout *plan)
{
    struct shrinking loss = shrinking_estimate(ring_members(ring), plan);

    if (loss.bytes <= 0) return 0;
    reply_bulkf(reply,
                "the ring will evict about %.0f %% of its data (%.1f MB), "
                "because some nodes lack the capacity for their new slots",
                ceil(100 * loss.fraction), loss.bytes / (1024 * 1024));
    return 1;
}

/* Say what the ring gives up when W stops being a majority of N, when the
 * racks become uneven, or when more nodes mean more work. */
static void
put_warnings(struct reply *reply, const struct ring *ring,
             const struct layout *plan, const struct movement *movement)
{
    struct ring_replicas from = nominal(*ring_replicas(ring)),
                         to = nominal(plan->replicas);
    uint32_t before = ring_replicas_total(&from),
             after = ring_replicas_total(&to);
    uint32_t w = quorums_w_with(ring, &to);
    bool is_strict = atomic_load(&ring_view(ring)->is_strict);
    bool is_safe = quorums_are_safe(ring, after);
    bool loses_locks = !is_safe && quorums_are_safe(ring, before);
    bool needs_more =
        (is_safe || is_strict) && after > before && 2 * w <= after;
    uint32_t count = (uint32_t)loses_locks + needs_more, owners = 0;
    char advice[SCALE_ADVICE_BYTES], copies[COPIES_DIVISION_BYTES] = "";
    size_t place;

    reply_bulk_str(reply, "warnings");
    place = reply_defer(reply);
    if (loses_locks)
        reply_bulk_str(reply, "conditional-writes auto will mean available, so "
                              "a partition can grant a lock twice; set it to "
                              "safe to prevent that");
    if (ring_setting(ring, SETTING_MIN_REPLICAS_TO_WRITE) >=
        (int64_t)min_u64(w, after)) {
        reply_bulk_str(
            reply, "writes will need fewer copies than min-replicas-to-write "
                   "asks for; lower it on every node");
        count++;
    }
    if (to.is_auto && !from.is_auto && w > 2) {
        reply_bulkf(reply,
                    "write-quorum %u will mean all copies of three, and "
                    "a majority of more",
                    w);
        count++;
    }
    if (needs_more)
        reply_bulkf(
            reply, "%s will need %u of a key's %u owners to elect a primary",
            is_strict ? "strict writes"
                      : "safe conditional writes (locks, queues, scripts)",
            ring_view_overlap(after, w), after);
    if (plan->kind == TOPOLOGY_REBALANCE &&
        members_shape(ring_members(ring)).vnodes != RING_VNODES_UNSET) {
        reply_bulk_str(
            reply, "vnodes is set, but does not apply to a rebalanced ring");
        count++;
    }
    for (uint32_t number = 1; number < RING_NUMBERS; number++)
        owners += movement->target[number] > 0;
    if (scaler_warns(ring, owners, advice)) {
        reply_bulk_str(reply, advice);
        count++;
    }
    if (!to.is_auto) topology_host_explain(ring, plan, copies);
    copies_add_losses(plan, topology_load(ring_topology(ring)), copies,
                      sizeof(copies));
    if (copies[0] != '\0') {
        reply_bulk_str(reply, copies);
        count++;
    }
    count += put_evictions(reply, ring, plan);
    count += findings_reply_for_plan(ring, plan, reply);
    reply_set_array(reply, place, count);
}

/* Count the replica sets of the layout's target. A lone node has no layout. */
static uint32_t
count_sets(const struct layout *layout)
{
    struct layout target;
    struct ring_sets *sets;
    struct ring_map *map;
    uint32_t count;

    if (layout == NULL) return 1;
    target = *layout;
    target.current = NULL;
    map = layout_map(&target);
    sets = ring_sets_next(NULL, map, (struct ring_set_rules){.write_quorum = 1},
                          1);
    count = sets != NULL ? sets->count : 0;
    ring_sets_free(sets);
    ring_map_free(map);
    return count;
}

static void
put_plan(struct reply *reply, const struct ring *ring,
         const struct layout *plan)
{
    struct movement movement;

    measure(layout_map(plan), &movement);
    reply_map(reply, 10);
    control_put_text(reply, "change",
                     topology_kind_name((enum topology_kind)plan->kind));
    control_put_text(reply, "description", plan->description);
    control_put_int(reply, "replicas_before",
                    ring_replicas_total(ring_replicas(ring)));
    control_put_int(reply, "replicas_after",
                    ring_replicas_total(&plan->replicas));
    control_put_int(reply, "slots_to_move", movement.copies);
    control_put_int(reply, "bytes_to_move",
                    estimate_bytes(ring_members(ring), &movement));
    put_warnings(reply, ring, plan, &movement);
    put_nodes(reply, ring, &movement, plan);
    control_put_int(reply, "sets_before",
                    count_sets(members_layout(ring_members(ring))));
    control_put_int(reply, "sets_after", count_sets(plan));
}

/* A node that has just stopped is still UP, so the plan would drain it. The
 * change would then wait for that node for ever. Return its number, or 0. */
static uint32_t
find_silent_source(const struct ring *ring,
                   const struct topology_request *request)
{
    bool drains_all =
        request->kind == TOPOLOGY_LEAVE || request->kind == TOPOLOGY_RETIRE;
    uint32_t count =
        drains_all ? request->node_count : request->kind == TOPOLOGY_REPLACE;
    struct member_view view;

    for (uint32_t i = 0; i < count; i++) {
        if (members_by_number(ring_members(ring), request->nodes[i], &view) &&
            view.health == MEMBER_UP && !view.is_self &&
            !(ring_view_health(ring_view(ring), view.number) & PEER_REACHABLE))
            return view.number;
    }
    return 0;
}

static void
run_change(struct cmd_call *call, struct ring *ring, bool is_applied)
{
    struct topology_request request = {.source = TOPOLOGY_OPERATOR};
    char why[TOPOLOGY_TEXT_BYTES];
    struct layout *plan;
    uint32_t at, silent, i;
    const char *error = parse_change(call, &request, &at);

    if (error != NULL) {
        reply_error(call->reply, error);
        return;
    }
    for (i = 0; i < request.node_count; i++) {
        if (!parse_node(call->reply, ring_members(ring), call->args[at + i],
                        &request.nodes[i]))
            return;
    }
    silent = find_silent_source(ring, &request);
    if (silent != 0) {
        reply_errorf(
            call->reply,
            "ERR node %u does not answer, but is not DOWN yet; wait "
            "until it answers or is DOWN, or ask a node that reaches it",
            silent);
        return;
    }
    plan = topology_plan(ring_topology(ring), &request, why);
    if (plan == NULL ||
        (is_applied && !topology_propose(ring_topology(ring), &request, why)))
        reply_errorf(call->reply, "ERR %s", why);
    else
        put_plan(call->reply, ring, plan);
    layout_free(plan);
}

static void
run_primaries(struct cmd_call *call, const struct ring *ring)
{
    bool is_off = bytes_is_nocase(call->args[2], "off");
    const char *error = usage;
    uint16_t number = 0;

    if (!parse_node(call->reply, ring_members(ring), call->args[3], &number))
        return;
    if (is_off || bytes_is_nocase(call->args[2], "on"))
        error = primaries_set(worker_of_call(call), number, is_off);
    if (error != NULL)
        reply_error(call->reply, error);
    else
        reply_status(call->reply, "OK");
}

void
control_topology(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct ring *ring = worker_ring(worker);

    ring_enter(worker);
    if (call->arg_count == 2 && bytes_is_nocase(call->args[1], "status"))
        run_status(call->reply, ring);
    else if (call->arg_count > 2 && bytes_is_nocase(call->args[1], "plan"))
        run_change(call, ring, false);
    else if (call->arg_count > 2 && bytes_is_nocase(call->args[1], "apply"))
        run_change(call, ring, true);
    else if (call->arg_count == 4 &&
             bytes_is_nocase(call->args[1], "primaries"))
        run_primaries(call, ring);
    else
        reply_error(call->reply, usage);
    ring_leave(worker);
}
