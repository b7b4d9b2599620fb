/*
 * standin.h - run a command as a stand-in, when no owner of its key is
 * reachable in sloppy mode.
 *
 * The command runs on the copies that this node holds for others. It leaves a
 * hint for each owner and is replicated to W - 1 other stand-ins. Only writes
 * that need no current copy qualify: overwrites, deletes and increments. Their
 * versions belong to a short tenure that nobody promised, so the larger stamp
 * wins.
 *
 * A read is answered if R is 1 and the held copy is a whole string. The absence
 * of a key here means nothing.
 */
#ifndef COORD_STANDIN_H
#define COORD_STANDIN_H

#include "coord/state.h"

void standin_init(struct coord *coord);
/* The call must have one key, which route_place() put at PLACE_ACTING. */
WARN_UNUSED struct outcome standin_run(struct coord *coord,
                                       struct cmd_call *call);

#endif
