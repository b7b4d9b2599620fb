/*
 * multi_key.h - run a command whose keys belong to several nodes.
 *
 * A command with CMD_ROUTE_SPLIT is divided into one part per node. Any other
 * runs whole at a node that owns all its keys: the primary of most of them,
 * which borrows the other tenures. If there is no such node, or the command may
 * move data between owner lists, it is a cross-node transaction (cross.h).
 * Below feature level 3 it is refused if no node owns all keys.
 */
#ifndef COORD_MULTI_KEY_H
#define COORD_MULTI_KEY_H

#include "coord/state.h"

/* For a call with several keys that route_place() put at PLACE_PARTS. */
WARN_UNUSED struct outcome multi_key_run(struct coord *coord,
                                         struct cmd_call *call);

#endif
