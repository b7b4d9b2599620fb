/*
 * steps.h - the owners that a slot has on the way to its target.
 */
#ifndef CLUSTER_TOPOLOGY_STEPS_H
#define CLUSTER_TOPOLOGY_STEPS_H

#include "cluster/member/layout.h"

/* Return true if the slot drops all its surplus owners in one step, as with
 * `replicas auto`. One by one, it would pass through four copies. */
bool steps_divide_at_once(const struct layout *layout,
                          const struct ring_list *now,
                          const struct ring_list *target);
/* That step. Owners that the target lacks stay until their successors are
 * filled. `is_down` is by node number; NULL: all are up. */
struct ring_list steps_divide(const struct layout *layout,
                              const struct ring_list *now,
                              const struct ring_list *target,
                              const bool *is_down);
/* Add the pending owners, and drop at most one that the target lacks. */
struct ring_list steps_next(const struct layout *layout,
                            const struct ring_list *now,
                            const struct ring_list *target);
/* Find the most slots that each node holds at any step of the change. `map` is
 * the draft's, and `peaks` starts as zeros. */
void steps_find_peaks(const struct layout *draft, const struct ring_map *map,
                      uint16_t peaks[RING_NUMBERS]);

#endif
