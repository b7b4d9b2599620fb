/*
 * atomic_flush.h - flush all replica sets at one moment.
 *
 * This is two-phase commit (txn/README) with a lock on all keys of each set.
 * The set of slot 0 decides. The rounds are:
 *
 *     1. LOCK the deciding set. Concurrent flushes queue here.
 *     2. LOCK the others. Each first waits for its prepared transactions.
 *     3. DECIDE: if the deciding set is still locked, it flushes and goes on.
 *     4. FINISH: so do the others.
 *
 * No set shows the flush before all are locked, and a locked set serves no
 * command on the database. A refusal leads to RELEASE and a new attempt. If the
 * coordinator is silent, the deciding set releases itself, and the others ask
 * it (txn/recovery.h). It needs no fence, because it is locked before any other
 * can ask.
 *
 * This node's view of the sets lags, as after a partition. So if a set seems to
 * lack its quorum, a probe comes first: a RELEASE of nothing, which each set
 * must commit. Only if that fails do the sets flush one by one. Such a flush is
 * acknowledged only in sloppy mode, and only if a fork had W owners.
 *
 * tests/model/flush.pml is the model.
 */
#ifndef COORD_SCATTER_ATOMIC_FLUSH_H
#define COORD_SCATTER_ATOMIC_FLUSH_H

#include "coord/state.h"

/* Start an attempt for the op, or let it wait, and set *outcome. Return
 * false if it must be a mergeable flush instead. */
bool atomic_flush_start(struct coord *coord, struct op *op,
                        const struct cmd_call *call, int64_t db,
                        struct outcome *outcome);
/* All parts of a round have finished. */
WARN_UNUSED struct outcome atomic_flush_join(struct coord *coord,
                                             struct op *op);
/* Return true if a part of `parent` runs under a transaction's lock. A flush
 * then has the same rounds, inside that lock. */
bool atomic_flush_is_inner(const struct op *parent);
/* Return true if a listing must wait for a lock on one of this node's sets. */
bool atomic_flush_is_locking(const struct coord *coord);

#endif
