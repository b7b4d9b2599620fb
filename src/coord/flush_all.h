/*
 * flush_all.h - FLUSHALL and FLUSHDB in a ring.
 *
 * Each primary raises the floors of its slots and replicates them. The command
 * is repeated until every slot has been served. With many keys it covers one
 * range of slots per round, so that other clients are served in between.
 */
#ifndef COORD_FLUSH_ALL_H
#define COORD_FLUSH_ALL_H

#include "coord/state.h"

/* Start the next round. A negative `db` means all databases. */
WARN_UNUSED struct outcome flush_all_run(struct coord *coord,
                                         struct cmd_call *call, int64_t db);
/* Serve `kula.flush database [from until]`. */
WARN_UNUSED struct outcome flush_all_serve(struct coord *coord,
                                           struct cmd_call *call);

#endif
