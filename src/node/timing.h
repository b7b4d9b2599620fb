/*
 * timing.h - the lines of INFO ring about request latency and clock skew.
 */
#ifndef NODE_TIMING_H
#define NODE_TIMING_H

#include "node/node.h"

void timing_info(const struct worker *worker, struct buf *out);

#endif
