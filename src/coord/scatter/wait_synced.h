/*
 * wait_synced.h - WAITAOF: count the owners that have all earlier writes on
 * disk.
 *
 * The client's worker sends kula.waitaof to every owner. An owner reads each of
 * its sets with a quorum, which brings its copy up to all committed writes, and
 * then syncs its log. The count is that of the set with the fewest such owners:
 * the first is reported as "local", and the others as replicas. Rounds repeat
 * until the count or the timeout is reached.
 *
 * WAIT and WAITAOF share their routes and STEP_AWAIT (wait_replicas.h).
 */
#ifndef COORD_SCATTER_WAIT_SYNCED_H
#define COORD_SCATTER_WAIT_SYNCED_H

#include "coord/state.h"

/* Return true for WAITAOF and kula.waitaof. */
bool wait_synced_is_for(const struct cmd_spec *spec);

/* Start a round of `WAITAOF numlocal numreplicas timeout`. */
WARN_UNUSED struct outcome wait_synced_run(struct coord *coord,
                                           struct routing *routing,
                                           struct cmd_call *call);
/* A round has ended: reply, or start another. */
WARN_UNUSED struct outcome wait_synced_join(struct coord *coord, struct op *op);

/* Serve `kula.waitaof milliseconds epoch`. The reply is that epoch if this node
 * has synced its sets of that generation, and otherwise 0. */
WARN_UNUSED struct outcome wait_synced_serve(struct coord *coord,
                                             struct routing *routing,
                                             struct cmd_call *call);
WARN_UNUSED struct outcome wait_synced_poll(struct coord *coord, struct op *op);

#endif
