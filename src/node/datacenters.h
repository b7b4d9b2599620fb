/*
 * datacenters.h - the members of each data centre, and its replication lag.
 *
 * A member's lag is the age of the oldest change that this node has for it: an
 * unacknowledged copy, a dirty mark or a hint. A data centre's lag is that of
 * its slowest member.
 */
#ifndef NODE_DATACENTERS_H
#define NODE_DATACENTERS_H

#include "base/buf.h"
#include "ring/map.h"

struct reply;
struct ring;
struct worker;

/* The arrays are indexed by member number. */
struct lag_state {
    _Atomic int64_t sampled_ms[RING_NUMBERS]; /* the most in this second */
    _Atomic int64_t lag_ms[RING_NUMBERS];     /* as reported */
    int64_t
        behind_ms[RING_NUMBERS]; /* since when it has marks or hints, or 0 */
    int64_t next_ms;             /* of the next update of lag_ms */
};

/* Sample this worker's links. Worker 0 also updates the lag once a second. */
void datacenters_tick(struct worker *worker);
/* Append the three pairs of KULA.STATUS. `ring` may be NULL. */
enum { DATACENTERS_PAIRS = 3 };
void datacenters_status(struct ring *ring, struct reply *reply);
/* Append the lines of INFO ring. `ring` may be NULL. */
void datacenters_info(struct ring *ring, struct buf *out);

#endif
