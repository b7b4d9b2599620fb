/*
 * key_locks.h - find a command's keys and lock their slots.
 */
#ifndef COMMAND_KEY_LOCKS_H
#define COMMAND_KEY_LOCKS_H

#include "command/command.h"

/* Find and hash the keys of a multi-key command. Return false if out of memory.
 */
bool key_locks_locate(struct cmd_call *call);
/* Prefetch the located keys. Call it before taking locks. */
void key_locks_prefetch(struct cmd_call *call);
/* Lock the located keys' slots in ascending order, until cmd_slots_unlock(). */
void key_locks_take(struct cmd_call *call);
/* Unlock, then lock the same slots and those added since. */
void key_locks_widen(struct cmd_env *env);

#endif
