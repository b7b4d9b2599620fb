/*
 * collections.h - how command handlers open collections.
 *
 * An absent key opens as an empty collection. The functions return NULL after
 * replying with an error, such as WRONGTYPE. A handle is valid until the
 * handler returns, and opening a key twice returns the same handle.
 *
 * The dispatcher commits when the handler returns. A collection that is left
 * empty is deleted. If memory ran out, the dispatcher rolls back every change
 * and replaces the handler's reply with OOM. A handler must not change or
 * delete an open key through store.h while it still uses or has changed the
 * handle.
 */
#ifndef REDIS_COMMAND_COLLECTIONS_H
#define REDIS_COMMAND_COLLECTIONS_H

#include "redis/command/command.h"
#include "storage/types/collection.h"

/* Return false if the key is absent. Writes no reply. */
bool cmd_key_type(struct cmd_call *call, const struct store_key *key,
                  enum value_type *type);

/* Counts a keyspace hit or miss. */
const struct collection *cmd_open_read(struct cmd_call *call,
                                       const struct store_key *key,
                                       enum value_type type);
struct collection *cmd_open_write(struct cmd_call *call,
                                  const struct store_key *key,
                                  enum value_type type);
/* Open the command's one key for writing, or return false after an error reply.
 * An absent key gives NULL, which saves an edit for each poll of an empty
 * queue. */
bool cmd_open_existing(struct cmd_call *call, enum value_type type,
                       struct collection **collection);
/* Call it before the first change if small arguments will cause large changes,
 * so that these can be rolled back. */
void cmd_expect_large_change(struct cmd_call *call,
                             const struct collection *collection);
/* Undo the changes to all open collections. All handles become invalid. Each
 * changed one must have been passed to cmd_expect_large_change(). */
void cmd_roll_back(struct cmd_call *call);
/* Return a separate, empty collection that replaces the key at commit, whatever
 * its type. The old value stays readable until then. */
struct collection *cmd_open_new(struct cmd_call *call,
                                const struct store_key *key,
                                enum value_type type, bool keeps_expiry);
/* Commit now, for a handler that must know the result. All handles become
 * invalid. On failure, the reply from `reply_start` on is replaced with OOM. */
bool cmd_commit(struct cmd_call *call, size_t reply_start);

/*
 * Report that a blocking command found nothing. The handler still writes the
 * reply for a timeout. Outside MULTI that reply is withheld, and the command
 * runs again when one of its keys changes. A timeout of 0 waits for ever. The
 * keys are those that a function of command/blocking.h has refused.
 */
void cmd_block(struct cmd_call *call, int64_t timeout_ms);
/* Replace an argument in those later runs, as XREAD does for "$". */
void cmd_block_rewrite(struct cmd_call *call, uint32_t at, struct bytes value);
/* Parse a timeout in seconds, or reply with an error and return false. */
bool cmd_timeout_arg(struct cmd_call *call, uint32_t at, int64_t *timeout_ms);

#endif
