/*
 * timing.h - request latency, clock skew and the time that peers confirm.
 */
#ifndef NODE_REPORTS_TIMING_H
#define NODE_REPORTS_TIMING_H

#include "coord/coord.h"
#include "node/node.h"

/* The sum of all workers' coord_latency. */
struct timing_waits {
    uint64_t calls, total_us, counts[COORD_BUCKETS];
};

struct timing_waits timing_waits(const struct node *node, bool is_write);
void timing_info(const struct worker *worker, struct buf *out);
/* Tell the store the latest wall time that a peer has shown. While none is
 * connected, that time advances by `elapsed_ms` of the monotonic clock. The
 * caller keeps it in `confirmed_ms`. */
void timing_confirm_time(struct worker *worker, int64_t elapsed_ms,
                         int64_t *confirmed_ms);

#endif
