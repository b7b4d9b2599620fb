/*
 * upkeep.h - the changes that no command makes.
 *
 * Only a primary expires, purges and evicts keys, and it logs that as entries.
 * A follower hides an expired key until the entry arrives.
 */
#ifndef CLUSTER_REPLICATION_HOST_UPKEEP_H
#define CLUSTER_REPLICATION_HOST_UPKEEP_H

#include "cluster/replication/host/state.h"

/* Take over the store's expiry, purging and eviction. */
void sets_upkeep_attach(struct sets *sets);
/* Raise horizons, release idle sessions and drop the keys of other nodes'
 * slots. The lock must be held. */
void sets_upkeep_tick(struct sets *sets);
/* Drop a few more of those keys. The lock must be held. */
void sets_upkeep_drop_strays(struct sets *sets);
/* Return the slot's set if this node evicts from it without a quorum, and must
 * leave traces of its provisional writes. Otherwise return NULL. */
struct local_set *sets_upkeep_fork_of(const struct sets *sets, uint32_t slot);

#endif
