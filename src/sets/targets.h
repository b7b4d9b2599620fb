/*
 * targets.h - where this node's provisional writes go, and over which links.
 */
#ifndef SETS_TARGETS_H
#define SETS_TARGETS_H

#include "sets/state.h"

/* Connect the deliveries of the keys and of the hints to the sets. */
void targets_init(struct sets *sets);

#endif
