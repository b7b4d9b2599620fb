/*
 * lanes.h - apply the changes of many entries on several threads.
 *
 * One thread sorts the changes into lanes by slot, which keeps each slot's
 * order. Any thread can then take a lane. Until all lanes are done, the keys
 * match no position of the log, so the caller must keep readers away.
 */
#ifndef REPLICATION_REPAIR_LANES_H
#define REPLICATION_REPAIR_LANES_H

#include "base/lock.h"
#include "replication/repair/protocol.h"

enum { LANES = 32 };

struct lanes {
    /* Set these two while it is empty. */
    struct repair_scope scope;
    int64_t wall_ms;
    size_t bytes;
    _Atomic uint32_t open; /* a bitmap of the lanes that nobody has taken */
    _Atomic bool has_failed;
    struct lane {
        struct lock lock; /* held while it is applied */
        struct buf changes;
    } all[LANES];
};

void lanes_deinit(struct lanes *lanes);

/* Copy one entry's changes. Return false and add none if they are large or
 * malformed, or if one of them depends on another slot. */
WARN_UNUSED bool lanes_add(struct lanes *lanes, struct bytes changes);
/* Let threads take the lanes. Return how many have changes. */
uint32_t lanes_open(struct lanes *lanes);
/* Apply what is left, and wait for the other threads. Return false if a change
 * could not be applied. */
WARN_UNUSED bool lanes_finish(struct lanes *lanes);

/* Any thread, at any time, with no slot locked. Return the lanes it applied. */
uint32_t lanes_help(struct lanes *lanes);

#endif
