/*
 * key_locks.h - find a command's keys and lock their slots.
 */
#ifndef REDIS_COMMAND_KEY_LOCKS_H
#define REDIS_COMMAND_KEY_LOCKS_H

#include "redis/command/command.h"

/* Find and hash the keys of a multi-key command. Return false if out of memory.
 */
bool key_locks_locate(struct cmd_call *call);
/* Add a key that is none of the call's arguments. `list` holds the call's keys.
 * Return false if out of memory. */
WARN_UNUSED bool key_locks_append(struct cmd_call *call, struct key_list *list,
                                  const struct store_key *key);

/* Give a script that declares no key an arbitrary one, to be routed by it.
 * Return false if out of memory. */
WARN_UNUSED bool key_locks_add_placeholder(struct cmd_call *call);

struct named_command {
    const struct cmd_spec *spec;
    const struct bytes *args; /* as many as its row allows */
    uint32_t arg_count, db;
};

/* Add the keys that a command names. Return false if out of memory. */
WARN_UNUSED bool key_locks_append_command(struct cmd_call *call,
                                          const struct named_command *command);
/* Return the database that an argument names, or STORE_DBS if there is none. */
uint32_t key_locks_db_arg(const struct cmd_call *call, struct bytes arg);
/* Return the database that COPY or MOVE writes to. */
uint32_t key_locks_target_db(const struct cmd_call *call,
                             const struct named_command *command);
/* Call before and after a command runs others, so that its keys stay valid. */
void key_locks_swap(struct cmd_env *env);
void key_locks_list_deinit(struct key_list *list);

/* Prefetch the located keys. Call it before taking locks. */
void key_locks_prefetch(struct cmd_call *call);
/* Lock the located keys' slots in ascending order, until cmd_slots_unlock(). */
void key_locks_take(struct cmd_call *call);
/* Unlock, then lock the same slots and those added since. */
void key_locks_widen(const struct cmd_call *call);
bool key_locks_has(const struct cmd_env *env, uint32_t slot);
/* Lock one more slot. Return false if that would mean waiting out of order. */
bool key_locks_try_add(struct cmd_call *call, uint32_t slot);

#endif
