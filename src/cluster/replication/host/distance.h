/*
 * distance.h - what changes for peers in other data centres: feeders
 * (replication/log/README), and the pacing of frames.
 */
#ifndef CLUSTER_REPLICATION_HOST_DISTANCE_H
#define CLUSTER_REPLICATION_HOST_DISTANCE_H

#include "cluster/replication/host/state.h"

/* Tell the log which members are distant, and report its failed feeders. */
void distance_update_set(struct local_set *local);
/* Return true if this copy takes entries straight from a distant primary. */
bool distance_may_feed(const struct local_set *local);
void distance_update_peer(const struct sets *sets, struct sets_peer *peer);
/* For a distant peer's carrier: return true if its next frames must wait. */
bool distance_paces(struct sets *sets, struct sets_peer *peer);

#endif
