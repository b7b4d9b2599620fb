/*
 * route.h - where a slot is served, as far as this node knows.
 */
#ifndef COORD_ROUTE_H
#define COORD_ROUTE_H

#include "coord/state.h"

enum { HOPS_REST_MS = 50 };

/* Return false while a much-forwarded command rests, which gives nodes that
 * disagree about the primary time to agree. */
bool route_may_pass_on(const struct coord *coord,
                       const struct routing *routing);
/* Return the slot's primary, or RING_NOBODY. The node must have a map. */
uint32_t route_primary(const struct coord *coord, uint32_t slot);
/* Return true if the slots are in the same replica set. */
bool route_are_together(const struct coord *coord, uint32_t slot,
                        uint32_t other);
/* Return true if this node's copy of the slot may serve KEYS and the like. */
bool route_has_whole_slot(const struct coord *coord, uint32_t slot);
/* Return true if all keys are in one replica set. A node without a map leaves
 * that check to the peer that it asks. */
bool route_has_one_set(const struct coord *coord, const struct store_key *keys,
                       uint32_t count);
/* Try the call again shortly. */
WARN_UNUSED struct outcome route_wait(struct coord *coord,
                                      struct routing *routing,
                                      struct cmd_call *call,
                                      enum wait_reason reason);

#endif
