/*
 * trial.h - run a script's command on a copy of its key.
 *
 * A cross-node script needs each reply before it can go on. Its coordinator
 * gets copies of small values with their leases, and computes the replies from
 * those. That saves a round trip for each command. The primary runs the writes
 * again when they commit, and checks that the copies had the right versions.
 *
 * A copy is an excerpt of the whole value (store/excerpt.h). Its fields or
 * members may be in another order than the primary's.
 */
#ifndef REDIS_COMMAND_TXN_TRIAL_H
#define REDIS_COMMAND_TXN_TRIAL_H

#include "redis/command/txn/nest.h"

enum { TRIAL_BYTES_MAX = 4096 }; /* of a copy, and of a command's arguments */
enum { TRIAL_REPLY_BYTES_MAX = 1 << 20 }; /* of the copies in one reply */

/* Append a copy of the key, whose slot is locked. For eviction, that is the
 * script's read of the key. Return false, and append nothing, if the value is
 * too large or cannot be read. */
bool trial_write_copy(struct store *store, const struct store_key *key,
                      int64_t wall_ms, struct buf *out);

/* Run a located command that has one key, with no slot locked. Append its reply
 * and its keymiss events, and update the copy. The store is unchanged.
 * Return false if the key's primary must run the command instead. The copy and
 * what was appended to the reply are then useless. */
bool trial_run(const struct cmd_call *call, const struct nest_limits *limits,
               struct buf *copy);

#endif
