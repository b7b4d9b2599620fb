/*
 * datacenters.h - the members of each data centre, and its replication lag.
 *
 * A member's lag is the age of the oldest change that this node has for it: an
 * unacknowledged copy, a dirty mark or a hint. A data centre's lag is that of
 * its slowest member. With ordered replication, sets/lag.h measures it.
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
    /* The age of the oldest copy in flight: the most in this period, and in the
     * last one. */
    _Atomic int64_t sampled_ms[RING_NUMBERS], in_flight_ms[RING_NUMBERS];
    _Atomic int64_t marked_ms[RING_NUMBERS]; /* the age of its marks or hints */
    int64_t
        behind_ms[RING_NUMBERS]; /* since when it has marks or hints, or 0 */
    _Atomic uint32_t dirty_slots[RING_NUMBERS]; /* in replica sets */
    int64_t next_ms;                            /* the end of this period */
};

/* Sample this worker's links. Worker 0 also updates the lag. */
void datacenters_tick(struct worker *worker);
/* Append the pairs of KULA.STATUS. `ring` may be NULL. */
enum { DATACENTERS_PAIRS = 4 };
void datacenters_status(struct ring *ring, struct reply *reply);
/* Append the lines of INFO ring. `ring` may be NULL. */
void datacenters_info(struct ring *ring, struct buf *out);

#endif
