/*
 * verdict.h - act on how an attempt in a set has ended.
 *
 * The node that has numbered a write decides what happens next. Any other node
 * passes the verdict back. OP_HAS_RUN marks a request that may be in the log.
 */
#ifndef COORD_ONE_SET_VERDICT_H
#define COORD_ONE_SET_VERDICT_H

#include "coord/op.h"

struct set_route;

/* With SET_DONE and SET_NOT_RUN, op->reply has been set. */
WARN_UNUSED struct outcome verdict_apply(struct coord *coord, struct op *op,
                                         enum verdict_of_set verdict);
/* The op ends, for whatever reason. Return the status for a peer's REPLY. */
enum verdict_of_set verdict_finish(struct coord *coord, struct op *op);
/* Return true if a set without a primary cannot have `needed` members until a
 * failed one returns. Call it without the sets' lock. */
bool verdict_lacks_members(const struct coord *coord,
                           const struct set_route *route, uint32_t needed);

#endif
