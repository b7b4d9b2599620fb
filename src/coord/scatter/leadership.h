/*
 * leadership.h - prove that this node still leads its sets, before it reads
 * all their keys.
 *
 * A primary that was frozen or cut off may have been replaced. For each set
 * that it leads, it needs what a GET does: a lease, or a round of positions.
 * Concurrent proofs share their rounds.
 *
 * In sloppy mode, a set that has no quorum needs no proof, so its acting node
 * answers KEYS, SCAN and DBSIZE. They also go on without one at their deadline.
 * They do neither if a strict key could be among the results, and a search
 * never does.
 */
#ifndef COORD_SCATTER_LEADERSHIP_H
#define COORD_SCATTER_LEADERSHIP_H

#include "coord/state.h"
#include "storage/store/reclaim.h"

/* Return true if the call may read now. Otherwise it runs again later, and
 * the caller returns *outcome. It also does if a primary has changed since the
 * worker last used primary_slots.h. `quorum` is quorum_of_listing(). */
bool leadership_prove(struct coord *coord, struct routing *routing,
                      struct cmd_call *call, struct quorum quorum,
                      struct outcome *outcome);
/* Return true if a connection with these settings reads only with a proof. */
bool leadership_is_strict(const struct coord *coord, struct quorum own);
/* For an op in STEP_IN_SET that has a proof. The sets are locked. */
WARN_UNUSED struct outcome leadership_poll(struct coord *coord, struct op *op);
/* The op's deadline has come. Call again if it goes on waiting. */
WARN_UNUSED struct outcome leadership_time_out(const struct coord *coord,
                                               struct op *op);
/* Return a number that changes when one of these slots gets another set or
 * tenure. Return 0 unless they are whole sets that this node leads. */
uint64_t leadership_mark(struct coord *coord, const struct slot_bitmap *slots);

#endif
