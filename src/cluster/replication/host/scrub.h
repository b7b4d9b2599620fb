/*
 * scrub.h - find this node's damaged keys, and have their sets repaired.
 *
 * A copy that drops a key is no longer whole. It is marked as damaged under the
 * same hold of the lock, so a primary steps down before a repair could remove
 * that key from the other copies.
 */
#ifndef CLUSTER_REPLICATION_HOST_SCRUB_H
#define CLUSTER_REPLICATION_HOST_SCRUB_H

#include "cluster/replication/host/state.h"

/* Drop the values that could not be read, and allow the steps to verify the
 * next slots. A step returns true if more are left; the next tick does those.
 * The lock must be held, and local_set_check() must follow before it is
 * released. */
void sets_scrub_tick(struct sets *sets);
bool sets_scrub_step(struct sets *sets);
/* Return true if a value of this slot that could not be read is about to be
 * dropped, so that a command should wait and run on another member. */
bool sets_scrub_will_replace(const struct sets *sets, uint32_t slot);

#endif
