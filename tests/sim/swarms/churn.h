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
};

/* Have a random node propose a random change. Removing a dead member loses a
 * copy, so it needs `*may_lose` and clears it. Return true if a vote started.
 */
bool churn_propose(struct churn *churn, bool *may_lose);
/* Check that all nodes follow one history of layouts, in which removals are
 * final. So the sides of a partition cannot have removed each other. */
void churn_check(struct churn *churn);

#endif
