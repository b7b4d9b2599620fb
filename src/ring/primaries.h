/*
 * primaries.h - choose each replica set's preferred primary; private to ring/.
 */
#ifndef RING_PRIMARIES_H
#define RING_PRIMARIES_H

#include "ring/sets.h"

enum { PRIMARY_UNCHOSEN = RING_OWNERS_MAX };

/* Set `preferred` in every set. On entry it is the previous table's choice or
 * PRIMARY_UNCHOSEN. */
void primaries_choose(struct ring_sets *table, const struct ring_map *map);

#endif
