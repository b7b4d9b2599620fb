/*
 * scale_policy.h - decide from the members' loads whether the ring should grow
 * or shrink. autoscale.h carries out the decision.
 */
#ifndef CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_POLICY_H
#define CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_POLICY_H

#include "base/base.h"

enum { SCALE_TEXT_BYTES = 160, SCALE_NAME_BYTES = 65, SCALE_HOST_BYTES = 256 };

/* CPU and memory are percentages. OPS is requests per second. */
enum scale_signal { SCALE_CPU, SCALE_OPS, SCALE_MEMORY, SCALE_SIGNALS };

enum scale_direction { SCALE_STAY, SCALE_OUT, SCALE_IN };

enum scale_role {
    SCALE_OWNER,
    SCALE_SPARE,
    SCALE_DRAINED, /* it has no slots, and is still to leave */
    SCALE_REMOVED
};

enum { SCALE_STEP_MAX = 16 /* nodes */, SCALE_MIX_WHOLE = 63 };

/* The kinds of command/server/stats/request_mix.h. All zero: the mix is
 * unknown. */
struct scale_mix {
    /* Shares of SCALE_MIX_WHOLE. The other requests read one slot. */
    uint8_t writes, gathers, transactions;
    uint8_t gather_slots, transaction_slots; /* means, from 1 to 127 */
};

/* The commands of one node's clients, wherever they run. */
struct scale_traffic {
    uint8_t execution;   /* their run time, on the scale of SCALE_CPU */
    uint8_t hot_percent; /* of the keys used that are in hot_slot */
    uint16_t hot_slot;
    struct scale_mix mix;
};

/* What each node gossips about itself. */
struct scale_load {
    uint64_t signals[SCALE_SIGNALS];
    struct scale_traffic traffic;
    uint64_t data_bytes; /* what others must take over if it leaves */
    uint64_t free_bytes; /* what it can take without evicting or refusing */
    bool has_out_hook, has_in_hook;
    bool started_as_spare;
};

struct scale_identity {
    uint32_t number, port, bus_port;
    char host[SCALE_HOST_BYTES], name[SCALE_NAME_BYTES];
};

struct scale_node {
    struct scale_identity identity;
    uint32_t era; /* in which it claimed its number */
    enum scale_role role;
    uint64_t datacenter; /* a hash of its name */
    bool is_up;          /* alive, and its load is recent */
    bool is_synced;      /* none of its slots waits for repair */
    struct scale_load load;
};

struct scale_config {
    bool is_enabled, is_dry_run;
    uint32_t min_nodes, max_nodes, copies;
    bool is_auto;                 /* `replicas auto` */
    uint32_t undivided_sizes;     /* from copies_by_size(), also without it */
    uint64_t high[SCALE_SIGNALS]; /* 0: the signal is ignored */
    uint64_t low[SCALE_SIGNALS];
    int64_t window_ms, cooldown_ms, hook_timeout_ms, node_timeout_ms;
};

/* The ring as one node sees it. */
struct scale_view {
    struct scale_config config;
    const char *ring_name;
    const struct scale_node *nodes;
    uint32_t node_count, self;
    bool is_changing; /* a join or another change is proposed or running */
    int64_t now_ms;
};

/* One signal over the live owners. The figures are smoothed over time. */
struct scale_reading {
    double mean, peak;
    double projected;     /* the peak with one owner fewer */
    double stuck;         /* the part of the peak that had an obstacle */
    const char *obstacle; /* the latest from scale_obstacle_find(), or NULL */
    uint32_t busiest;     /* the node with the peak; 0: none */
};

/* All zero is the initial state. */
struct scale_policy {
    struct scale_reading readings[SCALE_SIGNALS];
    /* The busiest owner's CPU with so many more owners, smoothed. */
    double forecast[SCALE_STEP_MAX + 1];
    double smallest; /* likewise, with config.min_nodes owners */
    double fewer;    /* and with one owner fewer than now */
    bool could_copy; /* `replicas auto` would leave a larger ring undivided */
    double commands; /* per second at all nodes, smoothed */
    bool is_for_cpu; /* SCALE_OUT is worth it only if it relieves the CPU */
    uint32_t owners, spares;    /* spares: only the live ones */
    uint32_t leader;            /* the node that acts; 0: no majority */
    uint32_t newest;            /* the highest member_seniority() */
    bool is_healthy;            /* every owner is up and in sync */
    enum scale_direction trend; /* what the load asks for */
    char reason[SCALE_TEXT_BYTES];
    const char *obstacle; /* why SCALE_OUT would not help, or NULL */
    int64_t unstable_ms;  /* this node last stalled or missed a majority */
    int64_t unhealthy_ms; /* is_healthy was last false */
    int64_t trend_since_ms, changed_ms, observed_ms;
};

static inline bool
scale_policy_is_live_owner(const struct scale_node *node)
{
    return node->role == SCALE_OWNER && node->is_up;
}

/* Update the figures and the trend. Call about once a second. */
void scale_policy_observe(struct scale_policy *policy,
                          const struct scale_view *view);
/* List up to `most` live nodes to promote (SCALE_SPARE) or to retire
 * (SCALE_OWNER), the best first. Return their count. */
uint32_t scale_policy_spares(const struct scale_view *view,
                             enum scale_role role, uint32_t most,
                             uint32_t *numbers);
/* Return the owner to drain, or NULL and a static reason in *refusal. With
 * `is_undo`, the others held its data before, and need no room for all of it.
 */
const struct scale_node *scale_policy_surplus(const struct scale_view *view,
                                              uint32_t leader, bool is_undo,
                                              const char **refusal);
/* Return true if each live owner except `number` has `bytes` free. */
bool scale_policy_fits(const struct scale_view *view, uint32_t number,
                       uint64_t bytes);
/* Return the node with this number, or NULL. */
const struct scale_node *scale_policy_node(const struct scale_view *view,
                                           uint32_t number);
/* "cpu", "ops" or "memory"; "%" or "/s". */
const char *scale_policy_signal_name(enum scale_signal signal);
const char *scale_policy_signal_unit(enum scale_signal signal);

#endif
