/*
 * weights.h - give nodes of one size one weight, whenever they joined.
 *
 * A member keeps its weight when it is resized. Otherwise a rolling resize
 * would move data, and divide a ring with `replicas auto`. So each node gossips
 * its present size, and a new one gets a weight in proportion to the others'.
 */
#ifndef CLUSTER_TOPOLOGY_WEIGHTS_H
#define CLUSTER_TOPOLOGY_WEIGHTS_H

#include "cluster/member/layout.h"

/* ring-weight when nobody has set it: the scarcer of memory (1 for 4 GiB) and
 * workers (1 for 2), in quarters, from 0.25 to 16. */
double weights_derive(uint64_t memory_bytes, uint32_t worker_count);
/* Return the most common weight among the layout's owners that have this
 * member's size. Return 0 if there are none, or if it has ring-weight. */
double weights_of_equals(const struct members *members,
                         const struct layout *layout,
                         const struct layout_member *member);
/* The same. Without such owners, scale the member's size by the owners' median
 * of weight / size. Return 0 if the member keeps the weight that it brings. */
double weights_of_newcomer(const struct members *members,
                           const struct layout *layout,
                           const struct layout_member *member);
/* Return true if a new node that brings this weight could get another one. */
bool weights_may_differ(const struct members *members,
                        const struct layout *layout, double weight);

#endif
