/*
 * sloppy.h - route and run a command whose set has no quorum.
 *
 * Such a command has no number, so it is sent at most once.
 * replication/hints/README describes what becomes of its changes.
 */
#ifndef COORD_ONE_SET_SLOPPY_H
#define COORD_ONE_SET_SLOPPY_H

#include "cluster/replication/host/access.h"
#include "coord/outcome.h"
#include "coord/state.h"

/* Return true if the failure detector leaves the command enough nodes to run
 * without a quorum of the set. */
bool sloppy_has_hope(const struct coord *coord, const struct op *op,
                     const struct cmd_call *call, const struct ring_set *set);
/* Return the node that should run it so now, or RING_NOBODY. */
uint32_t sloppy_executor(const struct coord *coord, const struct op *op,
                         const struct cmd_call *call,
                         const struct set_route *route);
/* For a command that needs `needed` copies from a set with fewer usable
 * `members`: return true if they are a quorum, and the stand-ins in *plan can
 * make up the rest. Call it with the sets' lock. */
bool sloppy_make_up(const struct execution *exec, const struct ring_set *set,
                    uint32_t members, uint32_t needed, struct copy_plan *plan);
/* Run it on this node, which is that executor. */
WARN_UNUSED struct outcome sloppy_run(struct coord *coord, struct op *op,
                                      struct cmd_call *call,
                                      const struct set_route *route);

#endif
