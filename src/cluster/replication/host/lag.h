/*
 * lag.h - how far the followers of this node's sets are behind.
 *
 * Entries carry no time. Instead, one position at a time is timed until the
 * follower has acknowledged it.
 */
#ifndef CLUSTER_REPLICATION_HOST_LAG_H
#define CLUSTER_REPLICATION_HOST_LAG_H

#include "cluster/replication/host/sets.h"

/* Advance the measurements. The lock must be held. */
void sets_lag_sample(struct sets *sets);

struct local_set;

/* At the primary or a fork: return true if the member lacks entries and gets
 * none. The lock must be held. */
bool sets_lag_is_dirty(const struct local_set *local, uint32_t member);
/* Return about the age of the oldest entry that a node lacks, in the sets that
 * this node leads or acts for. Takes the lock. */
int64_t sets_lag_ms(struct sets *sets, uint32_t node);
/* Return the entries that a node lacks in the sets that this node leads, unless
 * it needs a repair there. Takes the lock. */
uint64_t sets_lag_entries(struct sets *sets, uint32_t node);
/* Return true if, in a set that this node leads, a node's lag exceeds by
 * `least_ms` what that of a follower in its data centre explains. Takes the
 * lock. */
bool sets_lag_stands_out(struct sets *sets, uint32_t node, int64_t least_ms);
/* Return a wall time up to which the slot's writes have committed, or 0 unless
 * this node leads its set with a quorum. Call it only while the store may drop
 * the slot's keys. */
int64_t sets_lag_committed_ms(const struct sets *sets, uint32_t slot);

#endif
