/*
 * catch_up.h - exchange the definitions of indexes with the other nodes, for a
 * command that needs them or has changed one.
 */
#ifndef COORD_SEARCH_CATCH_UP_H
#define COORD_SEARCH_CATCH_UP_H

#include "coord/search/state.h"

/* Return true if the node has just started, and must ask its peers before it
 * relies on its definitions. */
bool search_may_lack_definitions(const struct coord *coord,
                                 const struct op *op);
/* After these, coord_resume() is called for the op. The first leaves this node
 * and its peers with each other's definitions. */
WARN_UNUSED struct outcome search_catch_up(struct coord *coord, struct op *op);
WARN_UNUSED struct outcome search_publish(struct coord *coord, struct op *op,
                                          struct bytes change);

#endif
