/*
 * topology_host.h - connects topology/ to a node's settings, sets and events.
 */
#ifndef NODE_TOPOLOGY_HOST_H
#define NODE_TOPOLOGY_HOST_H

#include "topology/topology.h"

struct node;
struct ring;
struct worker;

/* Create ring->topology. Call after members_new. */
void topology_host_start(struct ring *ring);
/* Call on worker 0 in every tick, without the ring lock. */
void topology_host_tick(struct worker *worker);
/* Return true if the ring has removed this node. Call after the workers end. */
bool topology_host_is_removed(const struct node *node);

#endif
