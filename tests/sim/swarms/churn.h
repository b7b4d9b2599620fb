/*
 * churn.h - random membership changes for ring_swarm --topology 1.
 */
#ifndef SIM_CHURN_H
#define SIM_CHURN_H

#include "sim/check.h"

enum { CHURN_EPOCHS = 1024 };

/* Zero it, then set the fields before `seen`. */
struct churn {
    struct sim *sim;
    struct rng *dice;
    struct verdict *verdict;
    uint32_t nodes;
    bool is_noisy;
    bool has_cancelled;
    bool keeps_tokens;    /* it never asks for a rebalance */
    bool lowers_replicas; /* then the ring may shrink to two, and bears no loss
                           */
    uint64_t seen[SIM_NODES_MAX];   /* each node's epoch at the last look */
    uint64_t layouts[CHURN_EPOCHS]; /* a hash by epoch; 0: not seen */
    uint64_t removed[CHURN_EPOCHS]; /* its first 64 removed numbers */
    uint32_t eras[CHURN_EPOCHS];
};

/* Have a random node propose a random change. Removing a dead member loses a
 * copy, so it needs `*may_lose` and clears it. Return true if a vote started.
 */
bool churn_propose(struct churn *churn, bool *may_lose);
/* Check that all nodes follow one history of layouts, in which removals are
 * final within an era. So the sides of a partition cannot have removed each
 * other. */
void churn_check(struct churn *churn);
/* Return true once no change runs, or the leader says that it cannot do without
 * a member. Otherwise set `why`. */
bool churn_is_over_or_blocked(struct churn *churn, char why[120]);
/* Have a node of a quiet ring propose a rebalance. Return true if it adopts any
 * rack. */
bool churn_rebalance(struct churn *churn);
/* After that, the layout has every member's rack, and each slot has its copies
 * in as many racks as it can. */
void churn_check_racks(struct churn *churn);

#endif
