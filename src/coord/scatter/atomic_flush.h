/*
 * atomic_flush.h - flush all replica sets at one moment.
 *
 * This is two-phase commit (txn/README) with a lock on all keys of each set.
 * The set of slot 0 decides. The rounds are:
 *
 *     1. HOLD the deciding set. Concurrent flushes queue here.
 *     2. HOLD the others. Each first waits for its prepared transactions.
 *     3. DECIDE: if the deciding set is still held, it flushes and goes on.
 *     4. FINISH: so do the others.
 *
 * No set shows the flush before all are held, and a held set serves no command
 * on the database. A refusal leads to RELEASE and a new attempt. If the
 * coordinator is silent, the deciding set releases itself, and the others ask
 * it (txn/recovery.h). It needs no fence, because it is held before any other
 * can ask.
 *
 * tests/model/flush.pml is the model.
 */
#ifndef COORD_SCATTER_ATOMIC_FLUSH_H
#define COORD_SCATTER_ATOMIC_FLUSH_H

#include "coord/state.h"

enum flush_start {
    FLUSH_STARTED,         /* or it waits; *outcome is set */
    FLUSH_MUST_MERGE,      /* a set runs as a fork */
    FLUSH_CANNOT_COMPLETE, /* a set has neither a quorum nor W owners */
};

/* Start an attempt for coord->op, unless only a mergeable flush is possible. */
enum flush_start atomic_flush_start(struct coord *coord,
                                    const struct cmd_call *call, int64_t db,
                                    struct outcome *outcome);
/* All parts of a round have finished. */
WARN_UNUSED struct outcome atomic_flush_join(struct coord *coord,
                                             struct op *op);
/* Return true if a flush holds one of this node's sets. */
bool atomic_flush_is_holding(const struct coord *coord);

#endif
