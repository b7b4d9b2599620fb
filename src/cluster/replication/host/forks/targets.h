/*
 * targets.h - where this node's provisional writes go, and over which links.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_TARGETS_H
#define CLUSTER_REPLICATION_HOST_FORKS_TARGETS_H

#include "cluster/replication/host/state.h"

/* Connect the deliveries of the keys and of the hints to the sets. */
void targets_init(struct sets *sets);
/* The target of a slot's keys for urgent.h, which needs only their commit. The
 * ordinary delivery asks for that after this node's copy has been repaired. */
struct delivery_target targets_of_urgent_keys(void *sets, uint32_t slot);

#endif
