/*
 * flush_indexes.h - end a ring's flush of database 0 by dropping its search
 * indexes. The reply waits until the peers know, because the client may create
 * an index of the same name at any of them next.
 */
#ifndef COORD_SCATTER_FLUSH_INDEXES_H
#define COORD_SCATTER_FLUSH_INDEXES_H

#include "coord/state.h"

/* Every set has flushed some database, and the op has its reply. Call it again
 * when the op is resumed. */
WARN_UNUSED struct outcome flush_indexes(struct coord *coord, struct op *op);

#endif
