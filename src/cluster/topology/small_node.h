/*
 * small_node.h - an owner that is there for the quorum, beside larger ones.
 */
#ifndef CLUSTER_TOPOLOGY_SMALL_NODE_H
#define CLUSTER_TOPOLOGY_SMALL_NODE_H

#include "cluster/member/member.h"
#include "cluster/topology/gauges.h"

/* Return true if the member has a disk tier, and under a quarter of the
 * maxmemory of most other owners. It would serve most reads from disk. */
bool small_node_is(const struct members *members, uint32_t number);
/* Likewise, for a member that may have published no gauges yet. */
bool small_node_is_with(const struct members *members, uint32_t number,
                        struct gauge_limits own);

#endif
