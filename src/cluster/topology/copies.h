/*
 * copies.h - the policy of `replicas auto`: three copies, or one on every node.
 */
#ifndef CLUSTER_TOPOLOGY_COPIES_H
#define CLUSTER_TOPOLOGY_COPIES_H

#include "cluster/member/layout.h"
#include "cluster/topology/scale_policy/scale_forecast.h"

/* All but the first mean three copies. */
enum copies_reason {
    COPIES_EVERYWHERE,
    COPIES_FEW_NODES,
    COPIES_MANY_NODES,
    COPIES_TOKENS,
    COPIES_DATACENTERS,
    COPIES_WEIGHTS,
    COPIES_RACKS,
    COPIES_QUORUMS,
    COPIES_ABSENT,
    COPIES_NO_LIMIT,
    COPIES_MEMORY,
    COPIES_WAS_FULL,
    COPIES_WRITES,
};

struct copies_choice {
    uint32_t count;
    enum copies_reason reason;
};

/* The ring's recent traffic. All zero is the initial state. */
struct copies_traffic {
    struct scale_demand demand;
    double cpu;      /* SCALE_CPU of the busiest owner, smoothed */
    uint32_t busy_s; /* for which that has been above the mark */
};

/* Guarantees of one replica set that a divided ring has only by a setting. */
enum copies_loss {
    COPIES_LOSE_ISOLATION = 1,
    COPIES_LOSE_ORDER = 2,
};

/* What a choice depends on, apart from the layout and the members' gauges. */
struct copies_load {
    struct copies_traffic traffic;
    uint64_t memory_high; /* the autoscaler's mark; 0: none */
    bool is_crowded;      /* some node has said so; see crowding.h */
    bool needs_three;     /* the ring or a prefix pairs a quorum of 3 with 1 */
    bool forgets_evictions; /* an operator asks for a new choice */
    uint8_t losses;         /* enum copies_loss */
};

/* Take in the members' gauges. Call once a second. */
void copies_observe(struct copies_traffic *traffic,
                    const struct members *members);

/* Choose for the members that have tokens in the draft's target. A draft with
 * more than three copies keeps them within wider bounds. */
struct copies_choice copies_choose(const struct members *members,
                                   const struct layout *draft,
                                   const struct copies_load *load);
/* Return a bit for each number of nodes at which the autoscaler's ring would
 * keep a copy on every node. */
uint32_t copies_by_size(const struct members *members,
                        const struct copies_load *load);
/* Return true if uneven racks divide the layout, and one more node in the
 * smallest rack would restore a copy on every node. */
bool copies_lack_one_node(const struct members *members,
                          const struct layout *layout,
                          const struct copies_load *load);
/* Return true if the layout fixes three copies, and `auto` would serve the
 * present traffic clearly better. */
bool copies_would_help(const struct members *members,
                       const struct layout *layout,
                       const struct copies_load *load);
/* Return a static text that gives the choice and its reason. */
const char *copies_explain(enum copies_reason reason);
/* Return true if the target has more owners than copies. Accepts NULL. */
bool copies_are_divided(const struct layout *layout);
/* If `auto` has divided the layout, append to the text what is weaker, and the
 * settings that restore it. */
void copies_add_losses(const struct layout *layout,
                       const struct copies_load *load, char *text, size_t size);
/* If the ring has outgrown its fixed three copies, append what is weaker and
 * the remedies. COPIES_DIVISION_BYTES are enough, also after another note. */
enum { COPIES_DIVISION_BYTES = 512 };
void copies_add_division(const struct layout *layout,
                         const struct copies_load *load, char *text,
                         size_t size);

/* When to act on a choice. All zero is the initial state. */
struct copies_pace {
    uint32_t count, divisions;
    int64_t changed_ms, agreed_ms; /* the choice was last equal to the count */
};

/* Call about once a second, with the ring's copies and the chosen ones. Return
 * true if the choice has lasted long enough. */
bool copies_are_due(struct copies_pace *pace, uint32_t count, uint32_t chosen,
                    int64_t now_ms);

#endif
