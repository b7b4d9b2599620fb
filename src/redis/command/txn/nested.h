/*
 * nested.h - commands that run other commands, as scripts do.
 *
 * Such a command has CMD_NESTS in its row, and CMD_READONLY if it never writes.
 * Its handler knows nothing of slots, locks or the ring. It may use any key,
 * declared or not, and all that it does is isolated from other clients.
 *
 * The handler must follow three rules:
 *
 *   - It has no effect except through nested_call() and its reply, because it
 *     may be undone and called again from the start.
 *   - It is re-entrant. nested_call() and nested_pause() may suspend its stack
 *     while the worker runs other commands, including other scripts.
 *   - It keeps nothing in env->scratch across those two functions.
 *
 * A SELECT lasts until the handler returns.
 */
#ifndef REDIS_COMMAND_TXN_NESTED_H
#define REDIS_COMMAND_TXN_NESTED_H

#include "redis/command/command.h"

/* Return true for EVAL, FCALL and their variants. The commands of any other
 * such handler are its own business, so ACL rules do not apply to them. */
static inline bool
nested_is_script(const struct cmd_spec *spec)
{
    return (spec->flags & CMD_NESTS) && (spec->flags & CMD_NO_MANDATORY_KEYS);
}

enum nested_result {
    NESTED_DONE,
    /* Return from the handler at once, without a reply. Its effects are undone.
     */
    NESTED_ABANDON,
};

/* Run one command for `outer`, and append its reply or error to `reply` in RESP
 * `protocol`. Checks arity, CMD_NOSCRIPT, CMD_READONLY, ACL rules and
 * maxmemory. */
WARN_UNUSED enum nested_result nested_call(struct cmd_call *outer,
                                           const struct bytes *args,
                                           uint32_t count, int protocol,
                                           struct buf *reply);
/* Return true if every owner has memory for that command, and for committing
 * it with the earlier ones (container.h). *bytes is at least the size of all
 * their arguments, and may be lowered to what the commit will need. */
bool nested_has_memory(struct cmd_call *outer, const struct bytes *args,
                       uint32_t count, uint64_t *bytes);
/* Let a long handler give way to the event loop. Call it about every 100,000
 * Lua instructions. */
WARN_UNUSED enum nested_result nested_pause(struct cmd_call *outer);
/* Suspend the handler for about a millisecond, while it waits for something. */
WARN_UNUSED enum nested_result nested_wait(struct cmd_call *outer);
/* Say which commands fail at maxmemory, unless `outer` has already written:
 * those with any of these flags. It is CMD_DENYOOM until then. */
void nested_refuse_when_full(struct cmd_call *outer, uint32_t flags);
/* Undo all effects of `outer` so far. The handler then replies with an error.
 */
void nested_roll_back(struct cmd_call *outer);
/* For a handler that keeps state between its calls. */
struct timeline nested_timeline(struct cmd_call *outer);

/* Return true if the handler goes on only to show which keys it uses. Its
 * commands get made-up replies, so it must neither log nor keep anything. */
bool nested_is_dry(const struct cmd_call *outer);

/* For a command with CMD_CLAIMS, which reads keys that its arguments do not
 * name. Return true if the key may be read now. Otherwise the handler carries
 * on as if it were absent, to find the other keys that it needs. */
bool nested_claim(struct cmd_call *call, const struct store_key *key);
/* If this is true, it must then return without a change. It is called again
 * with those keys. */
bool nested_is_abandoned(const struct cmd_call *call);

#endif
