/*
 * quorum_read.h - STEP_VERSIONS: a value was read here, and R - 1 other owners
 * confirm that they know no newer version.
 *
 * VERSIONS payload:
 *     varint count | each: varint slot, u64 key hash, u64 version, u64 newest
 *     stamp (for version 0: the stamp up to which it may have been evicted)
 * VERSIONS_ANSWER payload:
 *     varint count | each: u8 answer, and what it is followed by below
 *
 *     0 SAME       The versions are equal.
 *     1 OLDER      The other owner is behind. It is sent the record and counts
 *                  once it has accepted it, so a later read cannot find less.
 *     2 NEWER      u64 tenure (0: unknown) and a record follow. It is merged
 *                  and the command runs again, elsewhere if the disk is full.
 *     3 UNSETTLED  No information. Another owner is asked.
 *     4 EVICTED    Absent, and old enough to have been evicted. It is dropped
 *                  here too and read again. The primary treats this as OLDER.
 *     5 FLOORED    Absent, and older than a flush. The slot's floors follow, as
 *                  in RANGE. If they remove the key it is read again; otherwise
 *                  this is OLDER.
 *     6 AT_PRIMARY The versions differ, and only the primary may serve the read
 *                  for now (primary_reads.h).
 */
#ifndef COORD_QUORUM_READ_H
#define COORD_QUORUM_READ_H

#include "coord/state.h"

/* Enter STEP_VERSIONS for the keys in op->touched. op->reply is held until `r`
 * owners agree, this node included, in the scope of coord->exec.quorum. */
WARN_UNUSED struct outcome quorum_read_begin(struct coord *coord, struct op *op,
                                             uint32_t r);
/* Ask as many further owners as are still needed. */
WARN_UNUSED struct outcome quorum_read_ask(struct coord *coord, struct op *op);
/* Ask one extra owner. Return false if there is none. */
bool quorum_read_hedge(struct coord *coord, struct op *op);
/* Handle VERSIONS_ANSWER. */
WARN_UNUSED struct outcome quorum_read_answer(struct coord *coord,
                                              struct link *link,
                                              const struct frame *frame);
/* An owner that was behind has accepted its repair, and counts now. */
WARN_UNUSED struct outcome quorum_read_repaired(struct coord *coord,
                                                struct op *op, uint32_t number);
/* Its repair failed. That owner or another is asked again shortly. */
void quorum_read_unrepaired(struct coord *coord, struct op *op,
                            uint32_t number);
/* Revise a pipelined write's OUTCOME_WAIT or OUTCOME_RUN_AGAIN. If it has been
 * overtaken (noop_writes.h), it asks all owners again, or fails. */
WARN_UNUSED struct outcome quorum_read_restart(struct coord *coord,
                                               struct outcome outcome);

/* Answer a peer's VERSIONS. */
void quorum_read_serve(struct coord *coord, struct link *link,
                       const struct frame *frame);

#endif
