/*
 * multi_inside.h - a transaction's queue, for multi.c, packed.c, tracking.c.
 */
#ifndef REDIS_COMMAND_TXN_MULTI_INSIDE_H
#define REDIS_COMMAND_TXN_MULTI_INSIDE_H

#include "redis/command/txn/multi.h"
#include "redis/command/txn/packed.h"

struct queued {
    const struct cmd_spec *spec;
    struct bytes *args; /* owned; their bytes follow in the same block */
    uint32_t arg_count;
};

struct multi_state {
    struct queued *queue; /* owned */
    uint32_t count, room;
    uint32_t db;          /* selected after the queued commands, if count > 0 */
    uint32_t flags;       /* of all queued commands */
    uint32_t multipliers; /* see whole_exec.h */
    size_t bytes;         /* of all queued commands */
};

#endif
