/*
 * start.h - start a command by the route in its row of the command table.
 */
#ifndef COORD_START_H
#define COORD_START_H

#include "coord/state.h"

/* coord->asker and coord->op must be set, and the call's keys located. */
WARN_UNUSED struct outcome start_command(struct coord *coord,
                                         struct cmd_call *call);

#endif
