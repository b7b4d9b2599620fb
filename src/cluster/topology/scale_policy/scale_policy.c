/*
 * The busiest owner decides, because it is the first to fail its clients. The
 * ring shrinks only if that node would stay clearly below every high mark, so
 * no choice of marks makes it oscillate under a steady load.
 */
#include "cluster/topology/scale_policy/scale_policy.h"

#include "cluster/member/member.h"
#include "cluster/topology/scale_policy/scale_forecast.h"
#include "cluster/topology/scale_policy/scale_obstacle.h"
#include "ring/map.h"

#include <stdio.h>

enum {
    PROJECTED_PERCENT = 80, /* of a high mark, allowed after a scale-in */
    SMOOTHING_SHARE = 4,    /* time constant = window / this */
    STALL_MS = 10000, /* a longer gap in the samples restarts the window */
};

const char *
scale_policy_signal_name(enum scale_signal signal)
{
    static const char *const names[] = {"cpu", "ops", "memory"};

    return names[signal];
}

const char *
scale_policy_signal_unit(enum scale_signal signal)
{
    return signal == SCALE_OPS ? "/s" : "%";
}

const struct scale_node *
scale_policy_node(const struct scale_view *view, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < view->node_count; i++) {
        if (view->nodes[i].identity.number == number) return &view->nodes[i];
    }
    return NULL;
}

static uint32_t
rank_of(const struct scale_node *node)
{
    return member_seniority(node->era, node->identity.number);
}

/* Order by permanence: regular members before spares, then by age. */
static bool
is_senior(const struct scale_node *node, const struct scale_node *other)
{
    if (node->load.started_as_spare != other->load.started_as_spare)
        return other->load.started_as_spare;
    return rank_of(node) < rank_of(other);
}

static bool
is_better_leader(const struct scale_node *node, const struct scale_node *other)
{
    int more_hooks = node->load.has_out_hook + node->load.has_in_hook -
                     other->load.has_out_hook - other->load.has_in_hook;

    return more_hooks != 0 ? more_hooks > 0 : is_senior(node, other);
}

static void
count_members(struct scale_policy *policy, const struct scale_view *view)
{
    const struct scale_node *leader = NULL;
    uint32_t members = 0, up = 0, i;

    policy->owners = policy->spares = policy->newest = 0;
    policy->is_healthy = true;
    for (i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (rank_of(node) > policy->newest) policy->newest = rank_of(node);
        if (node->role == SCALE_REMOVED) continue;
        members++;
        up += node->is_up;
        if (node->role == SCALE_SPARE) policy->spares += node->is_up;
        if (node->role != SCALE_OWNER) continue;
        policy->owners++;
        if (!node->is_up || !node->is_synced) policy->is_healthy = false;
        if (node->is_up && (leader == NULL || is_better_leader(node, leader)))
            leader = node;
    }
    policy->leader =
        leader != NULL && 2 * up > members ? leader->identity.number : 0;
}

/* The newest sample in the form of a reading. */
static struct scale_reading
sample(const struct scale_view *view, enum scale_signal signal)
{
    const struct scale_node *busiest = NULL;
    struct scale_reading now = {0};
    uint64_t count = 0, sum = 0, execution = 0;

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (node->is_up) execution += node->load.traffic.execution;
        if (!scale_policy_is_live_owner(node)) continue;
        sum += node->load.signals[signal];
        count++;
        if (busiest == NULL ||
            node->load.signals[signal] > busiest->load.signals[signal])
            busiest = node;
    }
    if (busiest == NULL) return now;
    now.busiest = busiest->identity.number;
    now.mean = (double)sum / (double)count;
    now.peak = (double)busiest->load.signals[signal];
    now.projected = now.peak * (double)count / (double)max_u64(count - 1, 1);
    /* In the smallest ring, one primary also executes the others' share. */
    if (signal == SCALE_CPU && count == view->config.copies + 1)
        now.projected +=
            (double)(min_u64(execution, sum) * (count - 1)) / (double)count;
    now.obstacle = scale_obstacle_find(view, signal, busiest);
    now.stuck = now.obstacle != NULL ? now.peak : 0;
    return now;
}

static void
smooth(struct scale_reading *reading, const struct scale_view *view,
       enum scale_signal signal, double weight)
{
    const struct scale_node *named = scale_policy_node(view, reading->busiest);
    struct scale_reading now = sample(view, signal);

    if (named == NULL || !scale_policy_is_live_owner(named))
        reading->busiest = now.busiest;
    reading->mean += weight * (now.mean - reading->mean);
    reading->peak += weight * (now.peak - reading->peak);
    reading->projected += weight * (now.projected - reading->projected);
    reading->stuck += weight * (now.stuck - reading->stuck);
    /* A pause between bursts says nothing about their cause. */
    if (now.peak * 2 < reading->peak) return;
    reading->busiest = now.busiest;
    if (now.obstacle != NULL) reading->obstacle = now.obstacle;
}

/* Find the signal that is furthest above its mark, among those with or without
 * an obstacle. */
static bool
is_high(struct scale_policy *policy, const struct scale_config *config,
        bool is_stuck)
{
    double worst = 1;

    for (enum scale_signal signal = 0; signal < SCALE_SIGNALS; signal++) {
        const struct scale_reading *reading = &policy->readings[signal];
        const char *name = scale_policy_signal_name(signal);
        double high = (double)config->high[signal];

        if (config->high[signal] == 0 || reading->peak <= worst * high ||
            is_stuck != (reading->stuck * 2 > reading->peak))
            continue;
        worst = reading->peak / high;
        policy->obstacle = is_stuck ? reading->obstacle : NULL;
        (void)snprintf(policy->reason, sizeof(policy->reason),
                       "%s %.0f%s on node %u is above scale-%s-high %.0f", name,
                       reading->peak, scale_policy_signal_unit(signal),
                       reading->busiest, name, high);
    }
    return worst > 1;
}

/* No node gains data when another one leaves such a ring. */
static bool
has_all_copies(const struct scale_config *config)
{
    return config->is_auto && config->copies > RING_AUTO_COPIES;
}

static bool
is_low(struct scale_policy *policy, const struct scale_config *config)
{
    enum scale_signal signal;
    bool has_signal = false;

    for (signal = 0; signal < SCALE_SIGNALS; signal++) {
        const struct scale_reading *reading = &policy->readings[signal];
        double peak = reading->peak, projected = reading->projected;

        if (config->high[signal] == 0) continue;
        has_signal = true;
        if (signal == SCALE_MEMORY && has_all_copies(config)) continue;
        /* The racks of the smaller ring may make it divide. */
        if (signal == SCALE_CPU && has_all_copies(config) &&
            policy->fewer > projected)
            projected = policy->fewer;
        /* Split requests can make the smallest ring the least busy. For the
         * last step, the forecast replaces the even division. */
        if (signal == SCALE_CPU && policy->smallest < peak) {
            if (policy->owners == config->min_nodes + 1)
                projected += policy->smallest -
                             peak * policy->owners / config->min_nodes;
            peak = policy->smallest;
        }
        if (peak >= (double)config->low[signal] ||
            projected * 100 > (double)config->high[signal] * PROJECTED_PERCENT)
            return false;
    }
    (void)snprintf(
        policy->reason, sizeof(policy->reason),
        "%s below the low marks (cpu %.0f%%, ops %.0f/s, memory %.0f%%)",
        config->high[SCALE_CPU] != 0 && policy->readings[SCALE_CPU].peak >=
                                            (double)config->low[SCALE_CPU]
            ? "fewer nodes would bring the load"
            : "load is",
        policy->readings[SCALE_CPU].peak, policy->readings[SCALE_OPS].peak,
        policy->readings[SCALE_MEMORY].peak);
    return has_signal;
}

static bool
needs_more(const struct scale_policy *policy, const struct scale_config *config,
           enum scale_signal signal)
{
    const struct scale_reading *reading = &policy->readings[signal];

    return config->high[signal] != 0 &&
           reading->peak > (double)config->high[signal] &&
           reading->stuck * 2 <= reading->peak;
}

static enum scale_direction
find_trend(struct scale_policy *policy, const struct scale_config *config)
{
    if (policy->owners < config->min_nodes) {
        (void)snprintf(policy->reason, sizeof(policy->reason),
                       "the node count %u is below the minimum %u",
                       policy->owners, config->min_nodes);
        return SCALE_OUT;
    }
    if (is_high(policy, config, false) || is_high(policy, config, true))
        return SCALE_OUT;
    if (policy->owners > max_u64(config->min_nodes, 1) &&
        is_low(policy, config))
        return SCALE_IN;
    return SCALE_STAY;
}

void
scale_policy_observe(struct scale_policy *policy, const struct scale_view *view)
{
    int64_t elapsed_ms = view->now_ms - policy->observed_ms;
    double weight =
        (double)elapsed_ms /
        ((double)elapsed_ms + (double)view->config.window_ms / SMOOTHING_SHARE);
    uint32_t owners = policy->owners, leader = policy->leader;
    bool was_stuck = policy->obstacle != NULL;
    enum scale_direction trend = SCALE_STAY;
    enum scale_signal signal;

    count_members(policy, view);
    if (!policy->is_healthy) policy->unhealthy_ms = view->now_ms;
    if (view->is_changing || policy->owners != owners)
        policy->changed_ms = view->now_ms;
    for (signal = 0; signal < SCALE_SIGNALS; signal++)
        smooth(&policy->readings[signal], view, signal, weight);
    scale_forecast_update(policy, view, weight);
    policy->is_for_cpu = policy->owners >= view->config.min_nodes &&
                         needs_more(policy, &view->config, SCALE_CPU) &&
                         !needs_more(policy, &view->config, SCALE_MEMORY);
    policy->obstacle = NULL;
    /* Moving data is load too, and must not count towards the next change. */
    if (view->config.is_enabled && !view->is_changing)
        trend = find_trend(policy, &view->config);
    if (trend != policy->trend || policy->leader != leader ||
        policy->owners != owners || elapsed_ms > STALL_MS ||
        (was_stuck && policy->obstacle == NULL))
        policy->trend_since_ms = view->now_ms;
    if (policy->leader == 0 || elapsed_ms > STALL_MS)
        policy->unstable_ms = view->now_ms;
    policy->trend = trend;
    policy->observed_ms = view->now_ms;
}

uint32_t
scale_policy_spares(const struct scale_view *view, enum scale_role role,
                    uint32_t most, uint32_t *numbers)
{
    const struct scale_node *last = NULL;
    bool promotes = role == SCALE_SPARE;
    uint32_t count = 0;

    while (count < most) {
        const struct scale_node *best = NULL;

        for (uint32_t i = 0; i < view->node_count; i++) {
            const struct scale_node *node = &view->nodes[i];

            if (node->role != role || !node->is_up || node == last ||
                !(promotes || node->load.started_as_spare) ||
                (last != NULL && is_senior(last, node) != promotes))
                continue;
            if (best == NULL || is_senior(node, best) == promotes) best = node;
        }
        if (best == NULL) break;
        numbers[count++] = best->identity.number;
        last = best;
    }
    return count;
}

bool
scale_policy_fits(const struct scale_view *view, uint32_t number,
                  uint64_t bytes)
{
    uint32_t i;

    for (i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (scale_policy_is_live_owner(node) &&
            node->identity.number != number && node->load.free_bytes < bytes)
            return false;
    }
    return true;
}

const struct scale_node *
scale_policy_surplus(const struct scale_view *view, uint32_t leader,
                     bool is_undo, const char **refusal)
{
    const struct scale_node *self = scale_policy_node(view, leader),
                            *best = NULL;
    uint32_t i;

    for (i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (node == self || node->role != SCALE_OWNER) continue;
        if (best == NULL || is_senior(best, node)) best = node;
    }
    if (best == NULL || self == NULL ||
        !(best->load.started_as_spare || self->load.has_in_hook)) {
        *refusal =
            "no promoted spare can retire and scale-in-command is not set";
        return NULL;
    }
    /* With racks or hash tags, a single node may inherit all of the data. */
    if (!scale_policy_fits(view, best->identity.number,
                           is_undo || has_all_copies(&view->config)
                               ? 1
                               : max_u64(best->load.data_bytes, 1))) {
        *refusal = "the remaining nodes lack the free space to keep all data";
        return NULL;
    }
    return best;
}
