/*
 * partition.h - detect that writes may be bypassing this node.
 */
#ifndef REPLICA_PARTITION_H
#define REPLICA_PARTITION_H

#include "replica/keeper_state.h"

/* Return true if a write could be acknowledged without this node's knowledge.
 * Fewer than W members that nobody hears cannot do that. */
bool partition_can_bypass(const struct keeper *keeper);
/* Maintain replica->may_be_partitioned. */
void partition_tick(struct keeper *keeper);

#endif
