/*
 * datacenters.h - the members of each data centre, and its replication lag.
 *
 * A member's lag is the age of the oldest entry that it lacks, in the replica
 * sets that this node leads (replication/host/lag.h). A data centre's lag is
 * that of its slowest member.
 */
#ifndef NODE_REPORTS_DATACENTERS_H
#define NODE_REPORTS_DATACENTERS_H

#include "base/buf.h"
#include "ring/map.h"

struct reply;
struct ring;
struct worker;

struct lag_state {
    _Atomic int64_t ms[RING_NUMBERS]; /* by member number */
    int64_t next_ms;                  /* of the next update */
};

/* Update the lag. Only worker 0 does anything. */
void datacenters_tick(struct worker *worker);
/* Append the pairs of KULA.STATUS. `ring` may be NULL. */
enum { DATACENTERS_PAIRS = 4 };
void datacenters_status(struct ring *ring, struct reply *reply);
/* Append the lines of INFO ring. `ring` may be NULL. */
void datacenters_info(struct ring *ring, struct buf *out);

#endif
