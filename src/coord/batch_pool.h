/*
 * batch_pool.h - reuse the memory of batches.
 *
 * A turn can open more batches than the allocator caches blocks of their size.
 */
#ifndef COORD_BATCH_POOL_H
#define COORD_BATCH_POOL_H

#include "coord/state.h"

/* Return a zeroed batch with `room` for members, and an empty `args`. */
struct set_batch *batch_pool_take(struct coord *coord, uint32_t room);
void batch_pool_give(struct coord *coord, struct set_batch *batch);
/* Free the spare batches. Call it once `spares_until_ms` has passed. */
void batch_pool_clear(struct coord *coord);

#endif
