/*
 * saved_call.h - a copy of a blocking command, to be run again whole or for
 * some of its keys.
 */
#ifndef REDIS_COMMAND_SAVED_CALL_H
#define REDIS_COMMAND_SAVED_CALL_H

#include "redis/command/attempt.h"

struct saved_call {
    const struct cmd_spec *spec;
    struct bytes *args;
    uint32_t arg_count;
    uint32_t first_key, key_count; /* the keys that it waits for */
    bool spans_slots, has_ids;     /* one for each key */
    struct bytes *attempt_args;    /* space for saved_call_select() */
    char count_text[4];            /* likewise */
    char **rewritten;              /* by argument; NULL: none is */
};

/* The call's keys must be located. Return false without memory. */
bool saved_call_init(struct saved_call *saved, const struct cmd_call *call);
void saved_call_deinit(struct saved_call *saved);

/* Fill attempt_args, after its prefix, with the command for the keys with these
 * numbers, or for all if `count` is 0. Return the number of arguments,
 * including the prefix. */
uint32_t saved_call_select(struct saved_call *saved, const uint32_t *keys,
                           uint8_t count);
/* Apply the rewrites of that command's notice. Return false without memory. */
bool saved_call_rewrite(struct saved_call *saved, const uint32_t *keys,
                        uint8_t count, struct bytes rewrites);

#endif
