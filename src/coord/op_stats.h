/*
 * op_stats.h - count a command at the node that its client asked.
 *
 * A command that runs in its client's own call counts itself. Any other is
 * counted here, once, with the time that its executions took anywhere. That
 * excludes the network and waiting for a quorum.
 */
#ifndef COORD_OP_STATS_H
#define COORD_OP_STATS_H

#include "command/call_stats.h"
#include "coord/state.h"

/* The time of an execution that did not count itself, as in op->spent. */
static inline uint32_t
op_stats_spent(const struct cmd_call *call)
{
    return call_stats_units(call->env, call->spent_ticks);
}

/* Update commandstats, errorstats, the slow log and latency for a finished op.
 */
void op_stats_count(struct coord *coord, const struct op *op);
/* The same for the members of its batch that are items of pipelines. */
void op_stats_count_items(struct coord *coord, const struct op *op,
                          const struct cmd_batch_result *results);

#endif
