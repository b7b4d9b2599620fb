/*
 * reads.h - tell the other owners which keys are read.
 *
 * Followers report to the primary, which alone evicts. It passes those reads
 * and its own on to the followers, because one of them evicts after a failover.
 * Only news is reported: a read that changes the key's rank or, while idle
 * times are in demand (node/idle_times.h), its first in a lap.
 * A report is a sequence of: varint slot | u64 key hash. Followers
 * also report misses, with STORE_READ_MISSED added to the slot.
 * Reports are not repeated if they are lost. The lock must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_READS_H
#define CLUSTER_REPLICATION_HOST_READS_H

#include "cluster/replication/host/state.h"
#include "storage/store/eviction/pressure.h"

/* A client has read a key of this copy. */
void reads_note(struct local_set *local, uint32_t slot, uint64_t hash);
/* Send the reports that are due. Return when to call again, or INT64_MAX. */
int64_t reads_report(struct sets *sets);
/* Return false if the report is malformed. */
WARN_UNUSED bool reads_receive(struct local_set *local, struct bytes report);

/* reads_note() in two steps, for a command that executes without the lock. */
void reads_keep(struct set_execution *execution, uint32_t slot, uint64_t hash);
void reads_collect(struct sets *sets, struct set_execution *execution);

#endif
