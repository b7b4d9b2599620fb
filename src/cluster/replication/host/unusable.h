/*
 * unusable.h - the owners of a slot that are up, but have no usable copy.
 */
#ifndef CLUSTER_REPLICATION_HOST_UNUSABLE_H
#define CLUSTER_REPLICATION_HOST_UNUSABLE_H

#include "cluster/replication/log/usable.h"

struct ring_list;
struct sets;

/* Return masks by position in `list`. They are empty unless the slot's set runs
 * on this node. Takes the lock. */
struct rset_unusable sets_unusable(struct sets *sets, uint32_t slot,
                                   const struct ring_list *list);

#endif
