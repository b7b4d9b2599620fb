/*
 * wall_time.h - the ring's time, for code that runs outside a worker's turn.
 */
#ifndef SYSTEM_SERVER_WALL_TIME_H
#define SYSTEM_SERVER_WALL_TIME_H

#include "node/node.h"
#include "system/os/process/clock.h"

static inline uint64_t
wall_time_us(void *node)
{
    return node_wall_us(node, clock_mono_ms(), clock_wall_us());
}

static inline int64_t
wall_time_ms(struct node *node)
{
    return (int64_t)(wall_time_us(node) / 1000);
}

#endif
