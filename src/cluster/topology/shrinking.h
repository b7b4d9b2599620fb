/*
 * shrinking.h - estimate what a cache will evict during a membership change,
 * so that the plan can tell the operator.
 */
#ifndef CLUSTER_TOPOLOGY_SHRINKING_H
#define CLUSTER_TOPOLOGY_SHRINKING_H

#include "cluster/member/layout.h"

struct shrinking {
    double bytes;    /* of one copy of the evicted keys */
    double fraction; /* of the ring's data */
};

/* The estimate assumes slots of equal size, and ignores nodes that do not
 * evict. */
struct shrinking shrinking_estimate(const struct members *members,
                                    const struct layout *plan);

#endif
