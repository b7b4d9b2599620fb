/*
 * cross_phases.h - the coordinator's side of two-phase commit (txn/README).
 */
#ifndef COORD_TXN_CROSS_PHASES_H
#define COORD_TXN_CROSS_PHASES_H

#include "coord/txn/cross_state.h"

/* As cross_commit(). Return false, having written nothing, if the transaction
 * depends on only one set, or is to be merged on a fork. */
bool cross_phases_run(struct cross *cross);
/* Return the quorum of the transaction over all keys that it has met. */
struct quorum cross_phases_quorum(const struct cross *cross);

#endif
