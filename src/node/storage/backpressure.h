/*
 * backpressure.h - decide when a log at disk-max-bytes delays the ring's
 * writes.
 *
 * Its own clients wait for compaction anyway, but a follower cannot refuse
 * entries. So it asks the other nodes to delay their clients too. It gives up
 * if that frees no space, because one stalled disk must not stop the ring.
 */
#ifndef NODE_STORAGE_BACKPRESSURE_H
#define NODE_STORAGE_BACKPRESSURE_H

#include "storage/log/log.h"

enum {
    BACKPRESSURE_DRAIN_MS = 1000,    /* earlier writes still arrive */
    BACKPRESSURE_PATIENCE_MS = 3000, /* without progress; also the least rest */
};

struct backpressure {
    enum { BACKPRESSURE_OFF, BACKPRESSURE_ON, BACKPRESSURE_RESTING } state;
    int64_t began_ms, until_ms;
    uint64_t file_bytes; /* anything less is progress */
    uint64_t cleaned;    /* segments, when the rest began */
};

/* Return true if the other nodes should delay writes now. */
bool backpressure_step(struct backpressure *pressure, bool is_behind,
                       const struct log_stats *stats, int64_t now_ms);

#endif
