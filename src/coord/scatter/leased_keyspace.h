/*
 * leased_keyspace.h - DBSIZE, RANDOMKEY and SCAN on a follower's own copy.
 *
 * In a ring of one set, the holder of a read lease has every acknowledged
 * write. Like the primary, it may also show writes that have yet to commit.
 */
#ifndef COORD_SCATTER_LEASED_KEYSPACE_H
#define COORD_SCATTER_LEASED_KEYSPACE_H

#include "coord/state.h"

/* Return true if the call has its reply. Otherwise it has had no effect, except
 * that it counts towards asking for a lease. `quorum` is quorum_of_listing().
 */
bool leased_keyspace_run(struct coord *coord, struct cmd_call *call,
                         struct quorum quorum);

#endif
