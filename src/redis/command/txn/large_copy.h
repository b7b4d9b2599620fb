/*
 * large_copy.h - the commands' side of store/collections/preload.h.
 */
#ifndef REDIS_COMMAND_TXN_LARGE_COPY_H
#define REDIS_COMMAND_TXN_LARGE_COPY_H

#include "redis/command/key_locks.h"

/* Return true for RENAME, RENAMENX, COPY and MOVE. */
bool large_copy_is_possible(const struct cmd_spec *spec);
/* Return true if a copy of the key must be logged in pieces, for which
 * the outermost call must become a transaction. The key's slot must be locked.
 */
bool large_copy_needs_pieces(const struct cmd_call *call,
                             const struct store_key *source);
/* The same for any command that the call is about to run. */
bool large_copy_is_queued(const struct cmd_call *call,
                          const struct named_command *command);
/* KULA.PRELOAD head piece. The head's keys are the target and any source. The
 * reply is BRANCH_OK and the u64 result of preload_apply(). */
void large_copy_run_preload(struct cmd_call *call);

#endif
