/*
 * start.h - start a command by the route in its row of the command table.
 */
#ifndef COORD_START_H
#define COORD_START_H

#include "coord/state.h"

/* The call's keys must be located. */
WARN_UNUSED struct outcome start_command(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call);

#endif
