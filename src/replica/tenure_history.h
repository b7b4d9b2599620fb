/*
 * tenure_history.h - the recent tenures of a slot, and which one wrote a
 * version.
 *
 *   full tenures of a slot    t1 of A          t2 of B
 *   time            ----------+----------------+------------------->
 *   written by A                 in    in          out
 *   written by B                                      in   in
 *
 * No node knows all tenures, so a version counts as out of tenure only on
 * evidence. It travels with the tenure that it was written under. It is out if
 * the receiver knows of a later tenure of another node that began before the
 * version's stamp.
 *
 * The slot must be locked unless a function says otherwise.
 */
#ifndef REPLICA_TENURE_HISTORY_H
#define REPLICA_TENURE_HISTORY_H

#include "replica/replica.h"

/* Add a full or a short tenure to the history, and to the log. */
void replica_saw_tenure(struct replica *replica, uint32_t slot,
                        struct stamp tenure);
void replica_saw_short(struct replica *replica, uint32_t slot,
                       struct stamp tenure);
/* Let recovery and compaction read and write the history. No lock may be held.
 */
void replica_log_tenures(struct replica *replica);
/* Record whether the disk is full. When it no longer is, log the tenures that
 * were held back. No lock may be held. */
void replica_note_disk(struct replica *replica, bool is_full);

/* The full tenure that a version was written under, or a later bound if that
 * has left the history. STAMP_NEVER if it is unknown or may be a short one. */
struct stamp replica_tenure_of(const struct replica *replica, uint32_t slot,
                               struct stamp stamp);
/* The short tenure that it was written under; STAMP_NEVER if unknown or full.
 */
struct stamp replica_short_of(const struct replica *replica, uint32_t slot,
                              struct stamp stamp);
/* Return true if a version written under `tenure` (STAMP_NEVER: unknown) is out
 * of tenure. */
bool replica_is_out(const struct replica *replica, uint32_t slot,
                    struct stamp stamp, struct stamp tenure);
/* Return true if no other node is known to have held a tenure since `tenure`.
 */
bool replica_is_sole_since(const struct replica *replica, uint32_t slot,
                           struct stamp tenure);

#endif
