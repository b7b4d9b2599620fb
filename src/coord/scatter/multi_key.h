/*
 * multi_key.h - run a command whose keys are in several replica sets.
 *
 * A command with CMD_ROUTE_SPLIT is divided into one part per set, unless
 * multi-key-isolation is on. Any other is a cross-node transaction (cross.h).
 */
#ifndef COORD_SCATTER_MULTI_KEY_H
#define COORD_SCATTER_MULTI_KEY_H

#include "coord/state.h"

WARN_UNUSED struct outcome multi_key_run(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call);

#endif
