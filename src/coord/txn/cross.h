/*
 * cross.h - coordinate a transaction that cannot run in one go at one node.
 *
 * That is an EXEC, a script or a single command whose keys have several
 * primaries, or a script that runs for long. The README describes the protocol.
 *
 * The transaction runs on a fiber, and its op stays in STEP_PARTS. The fiber
 * yields a round of requests as the op's parts, and is resumed with the
 * replies.
 */
#ifndef COORD_TXN_CROSS_H
#define COORD_TXN_CROSS_H

#include "coord/state.h"

enum { CROSSES_MAX = 1024 }; /* per worker; further ones wait */

/* Start the call as a transaction, once its client's earlier commands allow. */
WARN_UNUSED struct outcome
cross_run(struct coord *coord, struct routing *routing, struct cmd_call *call);
/* Return true for MGET, MSET, DEL or the like that may be split by set instead,
 * because it is sloppy and one of its sets has no quorum. So may a write that
 * has met a hold whose ordering set has none. It goes back to multi_key_run()
 * if the transaction cannot get its keys. `op` may be NULL. */
bool cross_is_optional(const struct coord *coord, const struct op *op,
                       const struct cmd_call *call);
/* All parts of the round have finished. */
WARN_UNUSED struct outcome cross_resume(struct coord *coord, struct op *op);
/* The op's timer has fired. */
WARN_UNUSED struct outcome cross_timer(struct coord *coord, struct op *op);
/* Fire the timers of the transactions whose messages may have arrived. */
void cross_wake_publishers(struct coord *coord);
/* Return the op of the transaction, or NULL if the nest is a local one. */
const struct op *cross_op_of(struct nest *nest);
/* Unwind all transactions, and free the fibers. */
void cross_free_all(struct coord *coord);

#endif
