/*
 * memory_watch.h - warn before a load or a refill outgrows the node's memory.
 *
 * Neither may evict keys, so the kernel can kill the node at every start. Its
 * last line should then say why. It carries on, because it may just fit.
 */
#ifndef SYSTEM_SERVER_MEMORY_WATCH_H
#define SYSTEM_SERVER_MEMORY_WATCH_H

#include "base/base.h"

#include <stdatomic.h>

struct node;

/* A zeroed one is ready. It warns once. */
struct memory_watch {
    _Atomic uint64_t next_live_bytes; /* at which it measures again */
};

/* Return the resident bytes that the kernel cannot drop; 0 if unknown. */
uint64_t memory_watch_measure(void);
/* Call it often while the log loads, from any thread. `limit` is the machine's
 * or container's. */
void memory_watch_load(struct memory_watch *watch, uint64_t limit,
                       uint64_t percent);
/* Call it in each tick. It watches only while the node lacks copies. */
void memory_watch_refill(struct memory_watch *watch, struct node *node);

#endif
