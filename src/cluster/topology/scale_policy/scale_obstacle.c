/*
 * A new node takes slots, and the clients that follow the ring. A hot slot is
 * recognized directly. Other causes show as owners that the load does not
 * reach: a new one would be as idle as they are. Nodes are compared within a
 * data centre, because clients and primaries may all be in one.
 */
#include "cluster/topology/scale_policy/scale_obstacle.h"

#define CANNOT_HELP "another node cannot help: "

enum {
    HOT_PERCENT = 67, /* of the ring's requests, in one slot */
    IDLE_TIMES = 4,   /* the busiest node's load over an idle one's */
    IDLE_SHARE = 4,   /* load is uneven if one owner in so many is idle */
};

static uint64_t
hot_rate(const struct scale_load *load)
{
    return load->signals[SCALE_OPS] * load->traffic.hot_percent;
}

static bool
has_hot_slot(const struct scale_view *view)
{
    uint64_t most = 0, hot = 0, all = 0;
    uint16_t slot = 0;

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_load *load = &view->nodes[i].load;

        if (!view->nodes[i].is_up || hot_rate(load) <= most) continue;
        most = hot_rate(load);
        slot = load->traffic.hot_slot;
    }
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_load *load = &view->nodes[i].load;

        if (!view->nodes[i].is_up) continue;
        all += load->signals[SCALE_OPS];
        if (load->traffic.hot_slot == slot) hot += hot_rate(load);
    }
    return hot > all * HOT_PERCENT;
}

/* A node that has its share of the data, or is small, is not idle in memory. */
static bool
is_idle(const struct scale_load *load, const struct scale_load *busiest,
        enum scale_signal signal)
{
    if (signal != SCALE_MEMORY)
        return load->signals[signal] * IDLE_TIMES < busiest->signals[signal];
    return load->data_bytes < busiest->data_bytes / IDLE_TIMES &&
           load->signals[signal] * 2 < busiest->signals[signal];
}

static bool
is_uneven(const struct scale_view *view, enum scale_signal signal,
          const struct scale_node *busiest)
{
    uint32_t owners = 0, idle = 0;

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (!scale_policy_is_live_owner(node) ||
            node->datacenter != busiest->datacenter)
            continue;
        owners++;
        idle += is_idle(&node->load, &busiest->load, signal);
    }
    return idle * IDLE_SHARE >= owners;
}

/* Return true if the load comes from the node's connections. The execution of
 * commands is different: it moves with the slots. */
static bool
is_from_clients(const struct scale_view *view, enum scale_signal signal,
                const struct scale_node *busiest)
{
    uint64_t execution = 0, most_ops = 0;

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_load *load = &view->nodes[i].load;

        if (!view->nodes[i].is_up) continue;
        execution += load->traffic.execution;
        most_ops = max_u64(most_ops, load->signals[SCALE_OPS]);
    }
    return signal == SCALE_OPS ||
           (execution * 2 < busiest->load.signals[SCALE_CPU] &&
            busiest->load.signals[SCALE_OPS] * 2 > most_ops);
}

/* Such a ring has one primary, and each node of a larger one is a primary. */
static bool
has_one_set(const struct scale_view *view)
{
    uint32_t owners = 0;

    for (uint32_t i = 0; i < view->node_count; i++)
        owners += view->nodes[i].role == SCALE_OWNER;
    return owners <= view->config.copies;
}

const char *
scale_obstacle_find(const struct scale_view *view, enum scale_signal signal,
                    const struct scale_node *busiest)
{
    if (signal != SCALE_MEMORY && has_hot_slot(view))
        return CANNOT_HELP "most requests use one hot key or hash tag; "
                           "see 'kula-ctl top'";
    if (signal != SCALE_MEMORY && is_from_clients(view, signal, busiest) &&
        is_uneven(view, SCALE_OPS, busiest))
        return CANNOT_HELP "clients use too few of the nodes; "
                           "spread their connections";
    if (has_one_set(view) || !is_uneven(view, signal, busiest)) return NULL;
    if (signal == SCALE_MEMORY)
        return CANNOT_HELP "others are almost empty; "
                           "look for a large key or hash tag";
    return CANNOT_HELP "others are almost idle; see 'kula-ctl latency'";
}
