/*
 * guard.h - the lock of a node's sets, and what follows a change under it.
 *
 * Commands execute outside it (execution.h). Its holder must not wait for a
 * slot until it has exclusive use: see base/lock_order.h.
 */
#ifndef CLUSTER_REPLICATION_HOST_GUARD_H
#define CLUSTER_REPLICATION_HOST_GUARD_H

#include "base/lock_order.h"
#include "cluster/replication/host/state.h"

/* Take the lock while commands go on executing. */
void guard_share(struct sets *sets, struct sets_time time);
/* Wait for the executing commands. They append their entries meanwhile; nothing
 * else changes. No slot may be locked. */
void guard_exclude(struct sets *sets);
/* The same for background work. Return false if a command is slow. */
WARN_UNUSED bool guard_try_exclude(struct sets *sets);
/* guard_share() and guard_exclude(). */
void guard_enter(struct sets *sets, struct sets_time time);
/* Both end the step in the commit log, if one is open. */
void guard_commit(struct sets *sets);
void guard_leave(struct sets *sets);

/* For execution.h: these ignore the gate, and leave the step open. */
void guard_take(struct sets *sets, enum sets_mode mode);
void guard_drop(struct sets *sets, enum sets_mode mode);

/* Something may have to be sent. */
void guard_note_due(struct sets *sets);
/* A commit or a read may have completed. */
void guard_note_progress(struct sets *sets);

/* Return a stamp for a run or tenure, above `above` and all earlier ones. */
uint64_t guard_mint(struct sets *sets, uint64_t above);
/* Take a new fence. No transaction that has seen an earlier one is decided on
 * this node afterwards (txn/README). */
void guard_fence(struct sets *sets);

#endif
