/*
 * apply.h - apply the changes of one entry or piece, under all of their locks.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_APPLY_H
#define CLUSTER_REPLICATION_REPAIR_APPLY_H

#include "cluster/replication/repair/staging.h"

/* ERR_SYNTAX: the changes are malformed or name another slot; none was applied.
 * ERR_LIMIT: a slow command has one of the slots; none was applied.
 * ERR_STATE: some could not be applied; the others were. `staging` may be NULL.
 * ERR_UNKNOWN, only then: they need a preload that is lost; none was applied.
 */
WARN_UNUSED int repair_apply(const struct repair_scope *scope,
                             struct bytes changes, struct staging *staging,
                             int64_t wall_ms);
/* Prefetch the first key of each of several entries. */
void repair_prefetch(const struct store *store, const struct bytes *changes,
                     uint32_t count);

#endif
