/*
 * timing.h - request latency, clock skew and the time that peers confirm.
 */
#ifndef NODE_REPORTS_TIMING_H
#define NODE_REPORTS_TIMING_H

#include "node/node.h"

void timing_info(const struct worker *worker, struct buf *out);
/* Tell the store the latest wall time that a peer has shown. While none is
 * connected, that time advances by `elapsed_ms` of the monotonic clock. */
void timing_confirm_time(struct worker *worker, int64_t elapsed_ms);

#endif
