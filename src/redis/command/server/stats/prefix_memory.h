/*
 * prefix_memory.h - estimate which key prefixes use this node's memory.
 *
 * KULA.PREFIXMEMORY only reports. It also keeps a background sweep of the store
 * going for a minute, so a node that nobody asks does no work. Commands on keys
 * are never involved.
 *
 * Zeroed memory is a valid, idle state.
 */
#ifndef REDIS_COMMAND_SERVER_STATS_PREFIX_MEMORY_H
#define REDIS_COMMAND_SERVER_STATS_PREFIX_MEMORY_H

#include "base/lock.h"

/* One per node. */
struct prefix_memory {
    struct lock lock;
    struct census *census; /* owned; NULL while idle */
};

struct cmd_call;
struct cmd_env;

void prefix_memory_deinit(struct prefix_memory *memory);
/* Sweep a few thousand keys. Call about every 100 ms, with no slot locked. */
void prefix_memory_tick(struct cmd_env *env);
/* KULA.PREFIXMEMORY */
void prefix_memory_command(struct cmd_call *call);

#endif
