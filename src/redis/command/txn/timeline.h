/*
 * timeline.h - which earlier runs a function's variables may remember.
 *
 * A run can be undone long after it has returned: its transaction starts again,
 * or a failover loses its entry. A timeline is a series of runs in which each
 * takes effect only if all earlier ones do. Variables that stay within one
 * timeline therefore never show a run that was undone.
 */
#ifndef REDIS_COMMAND_TXN_TIMELINE_H
#define REDIS_COMMAND_TXN_TIMELINE_H

#include "base/base.h"

enum {
    TIMELINE_UNORDERED, /* a single node, or a run outside the sets' logs */
    TIMELINE_CROSS,     /* cross-node transactions */
    TIMELINE_FIRST_SET, /* replica sets share the remaining lanes */
    TIMELINE_LANES = 64,
};

/* A worker keeps only the latest timeline of each lane, to limit its memory. */
struct timeline {
    uint32_t lane;
    uint64_t id;
};

#endif
