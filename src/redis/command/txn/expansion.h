/*
 * expansion.h - admit writes that give a value a form that cannot be
 * compressed.
 *
 * Only plain strings and inline collections are compressed. A field's expiry,
 * one more element or an APPEND can therefore multiply a value's size, whatever
 * the command's flags and arguments. Such a write needs free memory. EXEC
 * cannot evict for it, so it may take an eighth of maxmemory without that.
 */
#ifndef REDIS_COMMAND_TXN_EXPANSION_H
#define REDIS_COMMAND_TXN_EXPANSION_H

#include "redis/command/command.h"

/* Return true if the call may expand the value of `key` to `bytes`. Otherwise
 * it must change nothing and reply OOM. The slot is locked. */
WARN_UNUSED bool expansion_admit(const struct cmd_call *call,
                                 const struct store_key *key, uint64_t bytes);
/* Return true if that may refuse a command of the call, a transaction that
 * writes. The slots of its keys are locked. */
bool expansion_may_refuse(const struct cmd_call *call);

#endif
