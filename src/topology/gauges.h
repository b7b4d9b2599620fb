/*
 * gauges.h - the meaning of the gauges that members gossip.
 */
#ifndef TOPOLOGY_GAUGES_H
#define TOPOLOGY_GAUGES_H

#include "topology/scale_policy.h"

/* The scaling signals come first. DATA, FREE and PAYLOAD are in bytes.
 * PAYLOAD is DATA without the index. */
enum { GAUGE_DATA = SCALE_SIGNALS, GAUGE_FREE, GAUGE_FLAGS, GAUGE_PAYLOAD };
enum {
    FLAG_VALID = 1,
    FLAG_SYNCED = 2,
    FLAG_OUT_HOOK = 4,
    FLAG_IN_HOOK = 8,
    FLAG_NO_EVICTION = 16,
    FLAG_OVERFULL = 32, /* store_is_overfull() */
};

#endif
