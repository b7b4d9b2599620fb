/*
 * minority.h - stop the commands of this node's clients while it reaches fewer
 * than half of the owners.
 *
 * The other side may be taking sloppy writes, also to keys whose quorum is on
 * this side, and it may remove this node. So commands wait from the first
 * moment, and get NOQUORUM after sloppy-after-ms. Requests of peers, writes in
 * doubt and the phases of commits go on. quorum_needs_half() has the
 * exceptions.
 */
#ifndef COORD_MINORITY_H
#define COORD_MINORITY_H

#include "coord/outcome.h"
#include "coord/state.h"

/* While this holds, every command must take an op of its own. */
static inline bool
minority_stops_clients(const struct coord *coord)
{
    return UNLIKELY(coord->view != NULL &&
                    atomic_load_explicit(&coord->view->stops_clients,
                                         memory_order_relaxed));
}

/* Return true if a located command of a client may not run now. */
bool minority_bars(const struct coord *coord, const struct asker *asker,
                   const struct cmd_call *call);
/* For a command that is being started: return true, with an outcome, if it
 * must wait or fail. A cross-node transaction checks each attempt by itself. */
bool minority_stops(struct coord *coord, struct routing *routing,
                    struct cmd_call *call, struct outcome *outcome);

#endif
