/*
 * cross_commit.h - apply a transaction's steps.
 *
 *     keys with one owner list   one KULA.COMMIT, which borrows the tenures, so
 *                                that a crash keeps all of it or nothing
 *     otherwise                  confirm what the other sites have read; then
 *                                one KULA.COMMIT per site that writes, in
 *                                parallel, but a move's source after its target
 */
#ifndef COORD_CROSS_COMMIT_H
#define COORD_CROSS_COMMIT_H

#include "coord/cross_state.h"

/* Afterwards every step is answered, or the attempt is abandoned. The leases
 * remain. */
void cross_commit(struct cross *cross);

#endif
