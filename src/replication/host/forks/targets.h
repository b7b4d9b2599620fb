/*
 * targets.h - where this node's provisional writes go, and over which links.
 */
#ifndef REPLICATION_HOST_FORKS_TARGETS_H
#define REPLICATION_HOST_FORKS_TARGETS_H

#include "replication/host/state.h"

/* Connect the deliveries of the keys and of the hints to the sets. */
void targets_init(struct sets *sets);

#endif
