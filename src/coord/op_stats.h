/*
 * op_stats.h - count a command at the node that its client asked.
 *
 * A command that runs in its client's own call counts itself. Any other is
 * counted here, once, with the time that its executions took anywhere. That
 * excludes the network and waiting for a quorum.
 */
#ifndef COORD_OP_STATS_H
#define COORD_OP_STATS_H

#include "coord/state.h"

enum { OP_STATS_UNITS_PER_US = 10 };

/* The time of an execution that did not count itself, as in op->spent. */
static inline uint32_t
op_stats_spent(const struct cmd_call *call)
{
    return (uint32_t)min_u64(
        (uint64_t)((double)call->spent_ticks * call->env->limits.us_per_tick *
                   OP_STATS_UNITS_PER_US),
        UINT32_MAX);
}

/* Update commandstats, errorstats, the slow log and latency for a finished op.
 */
void op_stats_count(struct coord *coord, const struct op *op);

#endif
