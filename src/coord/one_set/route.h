/*
 * route.h - take a command whose keys are in one set to a member that can run
 * it.
 *
 *     a write   at the primary
 *     a read    here if this node has a whole copy, otherwise at the primary
 *
 * A node that cannot reach the primary sends both through another member.
 */
#ifndef COORD_ONE_SET_ROUTE_H
#define COORD_ONE_SET_ROUTE_H

#include "coord/op.h"

/* Return true if the call's op has a number, and so must stay with its set. */
bool set_route_is_bound(const struct op *op);
/* `id` is the set of the call's keys, or 0 if that is not known yet. */
WARN_UNUSED struct outcome set_route_run(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call, uint64_t id);
/* Serve kula.flush. */
WARN_UNUSED struct outcome set_route_flush(struct coord *coord,
                                           struct routing *routing,
                                           struct cmd_call *call);
/* Run a phase of two-phase commit in the set that it names. */
WARN_UNUSED struct outcome set_route_phase(struct coord *coord,
                                           struct routing *routing,
                                           struct cmd_call *call);
/* Run the batch of the op. It gets one attempt in a working set, and is
 * resent while that is in doubt. In any other case it is dissolved. */
WARN_UNUSED struct outcome set_route_batch(struct coord *coord,
                                           struct routing *routing,
                                           struct cmd_call *call);
/* The same for a window's request (../windows/format.h). */
WARN_UNUSED struct outcome set_route_window(struct coord *coord,
                                            struct routing *routing,
                                            struct cmd_call *call);

#endif
