/*
 * cross_commit.h - apply a transaction's steps.
 *
 *     keys of one set       one KULA.COMMIT
 *     of several            two phases (cross_phases.h)
 *     nothing is written    confirm what was read
 *     a set is forked       the same; then one KULA.COMMIT per site that
 * writes, in parallel, but a move's source after its target
 */
#ifndef COORD_TXN_CROSS_COMMIT_H
#define COORD_TXN_CROSS_COMMIT_H

#include "coord/txn/cross_state.h"

/* Afterwards every step is answered, or the attempt is abandoned. The leases
 * remain. */
void cross_commit(struct cross *cross);
/* Send a committed transaction's messages, and let them arrive while its leases
 * keep later writes from its keys. Those that it leaves in cross->outbox follow
 * the reply. It waits for at most the quorum timeout, so that a stalled disk
 * here does not lock the keys for the whole ring. */
void cross_commit_publish(struct cross *cross);
/* After the leases and the lock have ended: wait until those messages have
 * arrived, and for as long as PUBLISH would pause its client. */
void cross_commit_hold_reply(struct cross *cross);

#endif
