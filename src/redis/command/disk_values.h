/*
 * disk_values.h - load the values that a command needs from the disk tier.
 */
#ifndef REDIS_COMMAND_DISK_VALUES_H
#define REDIS_COMMAND_DISK_VALUES_H

#include "redis/command/command.h"

#define DISK_VALUES_UNREADABLE                                                 \
    "ERR the value of a key can't be read from disk; DEL or SET it"

/* Return true for SET with GET or IFEQ. No other CMD_HEAD command reads a
 * value. */
bool disk_values_is_asked_for(const struct cmd_call *call);

/* Return true if some values are on disk and the command reads values. */
static inline bool
disk_values_may_be_needed(const struct cmd_call *call)
{
    return UNLIKELY(store_external_count(call->store) > 0) &&
           (!(call->spec->flags & CMD_HEAD) || disk_values_is_asked_for(call));
}

/* Start reading the keys whose metadata is on disk. Return true and set
 * CMD_FETCHING if the command must wait. Call it without locks. */
bool disk_values_fetch_heads(struct cmd_call *call,
                             const struct store_key *keys, uint32_t count);
/* Make the value of call->key available; its slot is locked. Return false, with
 * the slot unlocked, if the command must wait for a read. */
bool disk_values_prepare(struct cmd_call *call);
/* Read whatever is still on disk, blocking, with the slots locked. Return false
 * if a value is lost: the call is then refused or has an error reply. */
bool disk_values_load(struct cmd_call *call);

#endif
