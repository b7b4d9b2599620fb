/*
 * blocking.h - how the handler of a blocking command takes turns with others.
 *
 * A handler asks before it looks at a key, and treats the key as empty if the
 * answer is false. If no key gives a reply, it calls cmd_block(). The client
 * then waits for exactly the keys that were refused.
 *
 * Where a command cannot block, as in MULTI, the answer is always true.
 */
#ifndef REDIS_COMMAND_BLOCKING_H
#define REDIS_COMMAND_BLOCKING_H

#include "redis/command/collections.h"
#include "storage/types/stream_id.h"

/* For an element of a list or sorted set. */
bool cmd_block_may_take(struct cmd_call *call, const struct store_key *key,
                        enum value_type type);
/* For a stream entry after an ID. */
bool cmd_block_may_read(struct cmd_call *call, const struct store_key *key,
                        struct stream_id after);
/* For a stream entry that the group has not delivered or, with `claims`, one
 * that a consumer has released. */
bool cmd_block_may_deliver(struct cmd_call *call, const struct store_key *key,
                           struct bytes group, bool claims);
/* Say that the command may find something after this time without a write. It
 * is then tried again, if it blocks. */
void cmd_block_ready_in(struct cmd_call *call, int64_t delay_ms);

/* Return true if the client is already blocked. */
bool cmd_block_is_retry(const struct cmd_call *call);
/* Return true if this run must change nothing. */
bool cmd_block_is_probe(const struct cmd_call *call);

/* Reply with an error and return false if the timeout is out of range. */
bool cmd_timeout_check(struct cmd_call *call, int64_t timeout_ms);

#endif
