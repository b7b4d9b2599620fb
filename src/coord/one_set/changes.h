/*
 * changes.h - encode what a write changes, as an entry
 * (replication/host/local_set.h).
 *
 * A key has changed if its version differs afterwards. A string is sent whole,
 * and a collection as its change sets. The slots must be locked, and the result
 * is coord->ordered.changes.
 */
#ifndef COORD_ONE_SET_CHANGES_H
#define COORD_ONE_SET_CHANGES_H

#include "coord/op.h"

void write_changes_begin(struct execution *exec, const struct cmd_call *call,
                         bool is_provisional);
/* The command has gained its last key. */
void write_changes_extend(struct execution *exec, const struct cmd_call *call);
/* Return false if a changed value could not be read, or memory ran out. If
 * exec->is_oversized is then set, the entry may omit its changes. */
bool write_changes_end(struct execution *exec, const struct cmd_call *call);

/* Return false, with an error as the reply, if memory or the commit log has no
 * space. Eviction takes the sets' lock, so call this before. A branch was
 * checked when it was staged. */
bool write_changes_admit(struct cmd_call *call);

#endif
