/*
 * generations.h - the leader's steps in a ring with ordered replication.
 *
 * The layout's owner lists say which copies are wanted. Its replica sets
 * (ring/sets.h) follow them one generation at a time, and the lists take their
 * next step only when the sets have arrived.
 */
#ifndef CLUSTER_TOPOLOGY_GENERATIONS_H
#define CLUSTER_TOPOLOGY_GENERATIONS_H

#include "cluster/topology/topology.h"

/* Return true if the leader needs the members' progress. */
bool generations_are_changing(const struct members *members,
                              const struct topology_input *input);
/* Return the next layout, which the caller frees, or NULL if none is due. */
struct layout *generations_step(const struct members *members,
                                const struct topology_input *input,
                                const uint8_t *progress);
/* Return an absent member without which a set that the step needs has no
 * quorum, or 0. `map` is the layout's. */
uint32_t generations_find_needed(const struct members *members,
                                 const struct topology_input *input,
                                 const struct ring_map *map,
                                 const bool *is_absent, bool is_any_unready);

#endif
