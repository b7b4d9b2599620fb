/*
 * recovery.h - the forced removal that replace-lost-majority makes without an
 * operator.
 */
#ifndef CLUSTER_TOPOLOGY_RECOVERY_H
#define CLUSTER_TOPOLOGY_RECOVERY_H

#include "cluster/topology/topology.h"

/* Call this without a majority. Return true and fill the request if this node
 * should remove the missing members. The planner adds the wait. */
bool recovery_request(const struct members *members,
                      struct topology_request *request);
/* Return a dead leaver that would block the recovery if this node stopped and
 * returned empty, or RING_NOBODY. No heir will ever take a leaver's address. */
uint32_t recovery_find_blocker(const struct members *members);

#endif
