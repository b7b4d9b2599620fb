/*
 * wait_replicas.h - WAIT: count the other nodes that have everything that a
 * connection has written.
 *
 * The client's worker sends kula.wait to the primaries of the slots that it has
 * written (wait_track.h), takes the smallest answer, and repeats until the
 * count or the timeout is reached. A primary waits in STEP_AWAIT for its
 * followers to reach its present position. So an answer may be too low for a
 * while because of other clients' writes, but it is never too high.
 */
#ifndef COORD_SCATTER_WAIT_REPLICAS_H
#define COORD_SCATTER_WAIT_REPLICAS_H

#include "coord/state.h"

/* Start a round of `WAIT numreplicas timeout`. */
WARN_UNUSED struct outcome wait_replicas_run(struct coord *coord,
                                             struct routing *routing,
                                             struct cmd_call *call);
/* A round has ended. Return true if `least` is the final answer. */
bool wait_replicas_is_answered(struct coord *coord, struct op *op,
                               uint32_t least);

/* Serve `kula.wait wanted ms led [slot ...]`. */
WARN_UNUSED struct outcome wait_replicas_serve(struct coord *coord,
                                               struct routing *routing,
                                               struct cmd_call *call);
/* Finish an op in STEP_AWAIT if enough owners count or its time is up. */
WARN_UNUSED struct outcome wait_replicas_poll(struct coord *coord,
                                              struct op *op);
int64_t wait_replicas_deadline_ms(const struct coord *coord);

#endif
