/*
 * keyed.h - start a command that has keys.
 */
#ifndef COORD_KEYED_H
#define COORD_KEYED_H

#include "coord/state.h"

/* The call's keys must have been located. A call without keys runs here. */
WARN_UNUSED struct outcome
keyed_run(struct coord *coord, struct routing *routing, struct cmd_call *call);

#endif
