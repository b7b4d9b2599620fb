/*
 * prefetch.h - hash and prefetch the keys of a peer's batch of frames, so that
 * their cache misses overlap. coord_expect() starts a batch.
 */
#ifndef COORD_PREFETCH_H
#define COORD_PREFETCH_H

#include "coord/state.h"

/* As store_key(), but reuses the hash if the name is in the current batch. */
struct store_key prefetch_key(struct coord *coord, uint32_t db,
                              struct bytes name);

#endif
