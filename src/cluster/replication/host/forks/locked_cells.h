/*
 * locked_cells.h - keep provisional writes off the keys of a prepare.
 *
 * FINISH must find its keys as PREPARE left them. The lock must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_LOCKED_CELLS_H
#define CLUSTER_REPLICATION_HOST_FORKS_LOCKED_CELLS_H

#include "cluster/replication/host/state.h"

enum { LOCKED_CELLS_RETRY_MS = 200 };

/* Return true if the cell must be delivered again later. Its key is then
 * claimed, so that short commits cannot keep it locked. */
bool locked_cells_refuse(struct local_set *local, const struct cell *cell,
                         struct stamp since);

#endif
