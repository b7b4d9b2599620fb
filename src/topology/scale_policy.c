/*
 * Signals are means over the owners, because another node cannot relieve a
 * single hot key. The ring shrinks only if the remaining nodes would stay
 * clearly below every high mark, so no choice of marks makes it oscillate
 * under a steady load.
 */
#include "topology/scale_policy.h"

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

static bool
is_live_owner(const struct scale_node *node)
{
    return node->role == SCALE_OWNER && node->is_up;
}

/* Order by permanence: regular members before spares, then by age. */
static bool
is_senior(const struct scale_node *node, const struct scale_node *other)
{
    if (node->load.started_as_spare != other->load.started_as_spare)
        return other->load.started_as_spare;
    return node->identity.number < other->identity.number;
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

        if (node->identity.number > policy->newest)
            policy->newest = node->identity.number;
        if (node->role == SCALE_REMOVED) continue;
        members++;
        up += node->is_up;
        if (node->role == SCALE_SPARE) {
            policy->spares += node->is_up;
            continue;
        }
        policy->owners++;
        if (!node->is_up || !node->is_synced) policy->is_healthy = false;
        if (node->is_up && (leader == NULL || is_better_leader(node, leader)))
            leader = node;
    }
    policy->leader =
        leader != NULL && 2 * up > members ? leader->identity.number : 0;
}

static double
mean_of(const struct scale_view *view, enum scale_signal signal)
{
    uint32_t count = 0, i;
    double sum = 0;

    for (i = 0; i < view->node_count; i++) {
        if (!is_live_owner(&view->nodes[i])) continue;
        sum += (double)view->nodes[i].load.signals[signal];
        count++;
    }
    return count > 0 ? sum / count : 0;
}

static bool
is_high(struct scale_policy *policy, const struct scale_config *config)
{
    enum scale_signal signal;

    for (signal = 0; signal < SCALE_SIGNALS; signal++) {
        const char *name = scale_policy_signal_name(signal);
        double high = (double)config->high[signal];

        if (config->high[signal] == 0 || policy->mean[signal] <= high) continue;
        (void)snprintf(policy->reason, sizeof(policy->reason),
                       "mean %s %.0f%s is above scale-%s-high %.0f", name,
                       policy->mean[signal], scale_policy_signal_unit(signal),
                       name, high);
        return true;
    }
    return false;
}

static bool
is_low(struct scale_policy *policy, const struct scale_config *config)
{
    enum scale_signal signal;
    bool has_signal = false;

    for (signal = 0; signal < SCALE_SIGNALS; signal++) {
        double projected =
            policy->mean[signal] * policy->owners / (policy->owners - 1);

        if (config->high[signal] == 0) continue;
        if (policy->mean[signal] >= (double)config->low[signal] ||
            projected * 100 > (double)config->high[signal] * PROJECTED_PERCENT)
            return false;
        has_signal = true;
    }
    (void)snprintf(
        policy->reason, sizeof(policy->reason),
        "load is below the low marks (cpu %.0f%%, ops %.0f/s, memory %.0f%%)",
        policy->mean[SCALE_CPU], policy->mean[SCALE_OPS],
        policy->mean[SCALE_MEMORY]);
    return has_signal;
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
    if (is_high(policy, config)) return SCALE_OUT;
    if (policy->owners > max_u64(config->min_nodes, 1) &&
        is_low(policy, config))
        return SCALE_IN;
    return SCALE_HOLD;
}

void
scale_policy_observe(struct scale_policy *policy, const struct scale_view *view)
{
    int64_t elapsed_ms = view->now_ms - policy->observed_ms;
    double weight =
        (double)elapsed_ms /
        ((double)elapsed_ms + (double)view->config.window_ms / SMOOTHING_SHARE);
    uint32_t owners = policy->owners, leader = policy->leader;
    enum scale_direction trend = SCALE_HOLD;
    enum scale_signal signal;

    count_members(policy, view);
    if (view->is_changing || policy->owners != owners)
        policy->changed_ms = view->now_ms;
    for (signal = 0; signal < SCALE_SIGNALS; signal++)
        policy->mean[signal] +=
            weight * (mean_of(view, signal) - policy->mean[signal]);
    /* Moving data is load too, and must not count towards the next change. */
    if (view->config.is_enabled && !view->is_changing)
        trend = find_trend(policy, &view->config);
    if (trend != policy->trend || policy->leader != leader ||
        policy->owners != owners || elapsed_ms > STALL_MS)
        policy->trend_since_ms = view->now_ms;
    if (policy->leader == 0 || elapsed_ms > STALL_MS)
        policy->unstable_ms = view->now_ms;
    policy->trend = trend;
    policy->observed_ms = view->now_ms;
}

const struct scale_node *
scale_policy_spare(const struct scale_view *view)
{
    const struct scale_node *best = NULL;
    uint32_t i;

    for (i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (node->role != SCALE_SPARE || !node->is_up) continue;
        if (best == NULL || is_senior(node, best)) best = node;
    }
    return best;
}

bool
scale_policy_fits(const struct scale_view *view, uint32_t number,
                  uint64_t bytes)
{
    uint32_t i;

    for (i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (is_live_owner(node) && node->identity.number != number &&
            node->load.free_bytes < bytes)
            return false;
    }
    return true;
}

const struct scale_node *
scale_policy_surplus(const struct scale_view *view, uint32_t leader,
                     const char **refusal)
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
                           max_u64(best->load.data_bytes, 1))) {
        *refusal = "the remaining nodes lack the free space to keep all data";
        return NULL;
    }
    return best;
}
