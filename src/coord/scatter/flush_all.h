/*
 * flush_all.h - FLUSHALL and FLUSHDB in a ring.
 *
 * atomic_flush.h is the normal way. In sloppy mode, while a set has no quorum,
 * the flush is mergeable instead:
 *
 * Each replica set logs new floors for its slots (one_set/flush.h). The command
 * is repeated until every slot has been served. With many keys it covers one
 * range of slots per round, so that other clients are served in between.
 */
#ifndef COORD_SCATTER_FLUSH_ALL_H
#define COORD_SCATTER_FLUSH_ALL_H

#include "coord/state.h"

/* Start the next round. A negative `db` means all databases. */
WARN_UNUSED struct outcome flush_all_run(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call, int64_t db);

#endif
