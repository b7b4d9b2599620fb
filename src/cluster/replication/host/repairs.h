/*
 * repairs.h - pace the repairs that this node sends and receives. The lock must
 * be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_REPAIRS_H
#define CLUSTER_REPLICATION_HOST_REPAIRS_H

#include "cluster/replication/host/state.h"

/* Queue pieces for a node whose link has `unsent` bytes waiting. Return when to
 * call it again at the latest. */
int64_t repairs_serve(struct sets *sets, struct sets_peer *peer, size_t unsent);

#endif
