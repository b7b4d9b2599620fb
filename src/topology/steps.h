/*
 * steps.h - the owners that a slot has on the way to its target.
 */
#ifndef TOPOLOGY_STEPS_H
#define TOPOLOGY_STEPS_H

#include "member/layout.h"

/* Add the pending owner, and drop at most one that the target lacks. */
struct ring_list steps_next(const struct layout *layout,
                            const struct ring_list *now,
                            const struct ring_list *target);
/* Find the most slots that each node holds at any step of the change. `map` is
 * the draft's, and `peaks` starts as zeros. */
void steps_find_peaks(const struct layout *draft, const struct ring_map *map,
                      uint16_t peaks[RING_NUMBERS]);

#endif
