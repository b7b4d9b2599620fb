/*
 * wait_replicas.h - WAIT: count the other nodes that have everything that a
 * connection has written.
 *
 * The client's worker sends kula.wait to the nodes that ran its writes
 * (wait_track.h), takes the smallest answer, and repeats until the count or the
 * timeout is reached. Each node notes the copies in flight at that moment, in
 * STEP_AWAIT. An owner counts once it has acknowledged them and has no dirty
 * mark for the slot.
 *
 * If a link was lost, there were too many, or a write was forwarded further,
 * nobody knows who acknowledged what. The present primaries are then asked, and
 * only repaired-through counts. So an answer may be too low for a while, also
 * because of other clients' writes, but it is never too high. A stand-in counts
 * for its owner once that owner is reachable again.
 */
#ifndef COORD_WAIT_REPLICAS_H
#define COORD_WAIT_REPLICAS_H

#include "coord/state.h"

/* Start a round of `WAIT numreplicas timeout`. */
WARN_UNUSED struct outcome wait_replicas_run(struct coord *coord,
                                             struct cmd_call *call);
/* A round has ended. Return true if `least` is the final answer. */
bool wait_replicas_is_answered(struct coord *coord, struct op *op,
                               uint32_t least);

/* Serve `kula.wait wanted ms wrote-ms moved led [slot ...]`. */
WARN_UNUSED struct outcome wait_replicas_serve(struct coord *coord,
                                               struct cmd_call *call);
/* Finish an op in STEP_AWAIT if enough owners count or its time is up. */
WARN_UNUSED struct outcome wait_replicas_poll(struct coord *coord,
                                              struct op *op);
int64_t wait_replicas_deadline_ms(const struct coord *coord);

#endif
