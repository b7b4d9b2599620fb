/*
 * handover.h - pass the slots from one generation of sets to the next. README
 * has the rules. The lock must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_HANDOVER_H
#define CLUSTER_REPLICATION_HOST_HANDOVER_H

#include "cluster/replication/host/state.h"

/* Take ownership of a layout's tables. Return true if the generation is new. */
bool handover_follow(struct sets *sets, struct ring_sets *table,
                     struct ring_sets *before);
/* Seal the sets of the generation before, and start their successors. Return
 * when to call it again at the latest. */
int64_t handover_advance(struct sets *sets);
/* For a present set that does not run here yet: return true if a predecessor
 * has no quorum, and this node should act meanwhile. */
bool handover_is_stuck(const struct sets *sets, uint32_t index,
                       bool *has_old_keys);
/* Likewise: return true if a predecessor has no primary, and this node may have
 * lost entries of it. */
bool handover_is_doubted(const struct sets *sets, uint32_t index);
void handover_end(struct sets *sets);

#endif
