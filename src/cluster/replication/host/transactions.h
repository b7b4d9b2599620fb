/*
 * transactions.h - the sets' part in two-phase commit (txn/README). The lock
 * must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_TRANSACTIONS_H
#define CLUSTER_REPLICATION_HOST_TRANSACTIONS_H

#include "cluster/replication/host/state.h"

/* Return true if the set is to be sealed, and so takes no new records. */
bool transactions_are_draining(const struct local_set *local);
/* Return true if the set has been sealed for certain, or has lost all members.
 * Either way it has no record, and never will. */
bool transactions_have_ended(const struct sets *sets, uint64_t id);
/* At the set that decided: every participant has finished. */
void transactions_settle(struct sets *sets, uint64_t id, uint64_t transaction);
/* At a primary that may write: log that the settled outcomes are forgotten. */
void transactions_forget(struct local_set *local);

#endif
