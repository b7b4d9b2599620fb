/*
 * write_retry.h - rescue a write that ran here but got fewer than W copies.
 *
 *     counters in sloppy mode   resent as they are, because they add up
 *     a later tenure began      here: rewritten and resent under it, after its
 *                               keys are fetched if it is open
 *                               elsewhere: handed over to its holder
 *     a link was lost           resent
 *     its key was evicted       the eviction is sent in its place
 *     no owner is reachable     an overwrite runs again; others wait
 *     none of these helps       undone and run again if nobody has seen it; an
 *                               overwrite runs again anyway; otherwise
 * UNCERTAIN
 *
 * All of this happens in STEP_COPIES, before the write's deadline.
 */
#ifndef COORD_WRITE_RETRY_H
#define COORD_WRITE_RETRY_H

#include "coord/state.h"

/* Every copy has been resolved, and too few were accepted. */
WARN_UNUSED struct outcome write_retry_begin(struct coord *coord,
                                             struct op *op);
/* The op's timer has fired or its keys have been fetched. Clears the timer. */
WARN_UNUSED struct outcome write_retry_resend(struct coord *coord,
                                              struct op *op);

#endif
