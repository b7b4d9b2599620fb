/*
 * flushed_cells.h - recognize provisional writes that a flush has outdated.
 *
 * A flush may give no floor to a set's empty slots. Its first slot always gets
 * one, which is logged and repaired like any other, and tells the flush's time.
 * That floor cannot be copied to another slot later, because a counter created
 * after the flush may start below it. So a cell is kept or ignored as a whole.
 */
#ifndef REPLICATION_HOST_FORKS_FLUSHED_CELLS_H
#define REPLICATION_HOST_FORKS_FLUSHED_CELLS_H

#include "store/provisional.h"

/* Return true if all of the cell is older than the set's last flush. Needs
 * exclusive use, with no slot locked. */
bool flushed_cells_include(struct store *store, uint32_t first_slot,
                           const struct cell *cell);

#endif
