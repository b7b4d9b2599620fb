/*
 * majority.h - the default for R and W: a majority of a key's owners, and at
 * least 2. If `replicas` names data centres, the one with the most owners
 * counts.
 */
#ifndef RING_MAJORITY_H
#define RING_MAJORITY_H

#include "ring/map.h"

enum { MAJORITY_LEAST = 2 };

/* For a ring that has all these copies. */
uint32_t majority_of_replicas(const struct ring_replicas *replicas);
/* For the map's present owners. So it rises when a filled owner enters, and
 * falls only after the surplus ones have gone. */
uint32_t majority_of_map(const struct ring_map *map,
                         const struct ring_replicas *replicas);
/* The most owners that any slot has in one data centre. */
uint32_t majority_span(const struct ring_map *map,
                       const struct ring_replicas *replicas);

#endif
