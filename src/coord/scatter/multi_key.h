/*
 * multi_key.h - run a command whose keys are in several replica sets.
 *
 * A command with CMD_ROUTE_SPLIT is divided into one part per set, unless
 * it is isolated. Any other is a cross-node transaction (cross.h). An isolated
 * command comes here only if no series or window has taken it.
 */
#ifndef COORD_SCATTER_MULTI_KEY_H
#define COORD_SCATTER_MULTI_KEY_H

#include "coord/state.h"

WARN_UNUSED struct outcome multi_key_run(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call);

#endif
