/*
 * changes.h - encode what a write changes, as an entry (sets/local_set.h).
 *
 * A key has changed if its version differs afterwards. A string is sent whole,
 * and a collection as its change sets. The slots must be locked, and the result
 * is coord->ordered.changes.
 */
#ifndef COORD_ORDERED_CHANGES_H
#define COORD_ORDERED_CHANGES_H

#include "coord/op.h"

void write_changes_begin(struct coord *coord, const struct cmd_call *call);
/* The command has gained its last key. */
void write_changes_extend(struct coord *coord, const struct cmd_call *call);
/* Return false if a changed value could not be read. */
bool write_changes_end(struct coord *coord, const struct cmd_call *call);

#endif
