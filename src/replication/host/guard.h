/*
 * guard.h - the lock of a node's sets, and what follows a change under it.
 */
#ifndef REPLICATION_HOST_GUARD_H
#define REPLICATION_HOST_GUARD_H

#include "replication/host/state.h"

void guard_enter(struct sets *sets, struct sets_time time);
/* Both end the step in the commit log, if one is open. */
void guard_commit(struct sets *sets);
void guard_leave(struct sets *sets);

/* The store calls back from any thread, with or without the lock. */
enum guard_hold {
    GUARD_FREE,     /* this thread does not have the lock */
    GUARD_HELD,     /* it has, for a command or an event */
    GUARD_DROPPING, /* it has, so that the store can drop keys */
};

enum guard_hold guard_hold(void);
void guard_enter_to_drop(struct sets *sets);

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
