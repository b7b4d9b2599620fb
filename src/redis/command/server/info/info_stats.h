/*
 * info_stats.h - the sections of INFO with a line per command or error.
 */
#ifndef REDIS_COMMAND_SERVER_INFO_INFO_STATS_H
#define REDIS_COMMAND_SERVER_INFO_INFO_STATS_H

#include "redis/command/command.h"

/* One INFO being written. */
struct info {
    struct cmd_call *call;
    const struct cmd_shared *shared;
    struct buf *out;
    size_t keyspace_at; /* where that section's lines belong, or 0 */
};

void info_commandstats(struct info *info);
void info_errorstats(struct info *info);
void info_latencystats(struct info *info);

#endif
