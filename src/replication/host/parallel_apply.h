/*
 * parallel_apply.h - a follower's workers share the entries of a large read.
 *
 * The log takes the entries as usual, but their changes wait in lanes. The
 * receiver then drops the lock behind a closed gate. Workers that it wakes, or
 * that arrive at the gate, help to apply them. So nothing reads, acknowledges
 * or commits a position before the keys have reached it.
 */
#ifndef REPLICATION_HOST_PARALLEL_APPLY_H
#define REPLICATION_HOST_PARALLEL_APPLY_H

#include "replication/host/state.h"

/* Return how many workers have enough to do. The others need the lock. */
uint32_t parallel_apply_workers(const struct sets *sets, size_t bytes);

/* A worker has received frames of this size. */
void parallel_apply_begin(struct sets *sets, uint32_t worker, size_t bytes);
/* Return false if the caller must apply the changes; earlier ones are done. */
bool parallel_apply_add(struct local_set *local, struct bytes changes);
/* Call it before any other use of the keys, and at the end of the frames. */
void parallel_apply_finish(struct sets *sets);

#endif
