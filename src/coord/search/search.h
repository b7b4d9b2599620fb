/*
 * search.h - FT.SEARCH, FT.INFO and FT.DROPINDEX at their client's node.
 *
 * The command runs again after each round of parts, and goes on from its stage.
 */
#ifndef COORD_SEARCH_SEARCH_H
#define COORD_SEARCH_SEARCH_H

#include "coord/state.h"

/* Run a command with CMD_ROUTE_SEARCH. */
WARN_UNUSED struct outcome
search_run(struct coord *coord, struct routing *routing, struct cmd_call *call);
/* In STEP_PARTS: end the search if its client has left or its TIMEOUT is over.
 */
WARN_UNUSED struct outcome search_timer(struct coord *coord, struct op *op);

#endif
