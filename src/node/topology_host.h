/*
 * topology_host.h - connects topology/ to a node's settings, sets and events.
 */
#ifndef NODE_TOPOLOGY_HOST_H
#define NODE_TOPOLOGY_HOST_H

#include "cluster/topology/topology.h"

struct node;
struct reply;
struct ring;
struct worker;

/* Create ring->topology. Call after members_new. */
void topology_host_start(struct ring *ring);
/* Call on worker 0 in every tick, without the ring lock. */
void topology_host_tick(struct worker *worker);
/* Call on every worker at the end of a turn, likewise. */
void topology_host_turn(struct worker *worker);
/* Say what `replicas auto` has chosen and why, or recommend it for the layout.
 * The text may be empty. Needs the ring lock. */
void topology_host_explain(const struct ring *ring, const struct layout *layout,
                           char text[COPIES_DIVISION_BYTES]);
/* Add three pairs to KULA.STATUS. `ring` may be NULL. */
void topology_host_status(struct ring *ring, struct reply *reply);
/* N, and the copies that each slot should have now. The arguments may be NULL.
 */
uint32_t topology_host_copies(struct ring *ring);
uint32_t topology_host_copies_wanted(const struct ring *ring,
                                     const struct ring_map *map);
/* Return true if the ring has removed this node. Call after the workers end. */
bool topology_host_is_removed(const struct node *node);

#endif
