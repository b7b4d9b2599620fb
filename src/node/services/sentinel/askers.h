/*
 * askers.h - the client hosts that have asked some node's Sentinel. A full
 * table drops those that have not asked for the longest time.
 */
#ifndef NODE_SERVICES_SENTINEL_ASKERS_H
#define NODE_SERVICES_SENTINEL_ASKERS_H

#include "base/bytes.h"

enum { ASKERS_SETS = 512, ASKERS_WAYS = 8 };

struct asker {
    uint32_t tag;     /* of the host's hash; 0: free */
    uint32_t share_s; /* from when it may be sent to the other nodes again */
};

/* All zero is empty. Each set has its most recent host first. */
struct askers {
    struct asker sets[ASKERS_SETS][ASKERS_WAYS];
};

/* A new entry inherits share_s, so that many hosts cannot flood the bus. */
struct asker *askers_add(struct askers *askers, struct bytes host);
bool askers_has(const struct askers *askers, struct bytes host);

#endif
