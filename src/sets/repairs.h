/*
 * repairs.h - pace the repairs that this node's primaries send. The lock must
 * be held.
 */
#ifndef SETS_REPAIRS_H
#define SETS_REPAIRS_H

#include "sets/state.h"

/* Queue pieces for a node whose link has `unsent` bytes waiting. Return when to
 * call it again at the latest. */
int64_t repairs_serve(struct sets *sets, struct sets_peer *peer, size_t unsent);

#endif
