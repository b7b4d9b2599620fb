/*
 * reply_size.h - how large a command's reply may grow.
 */
#ifndef REDIS_COMMAND_REPLY_SIZE_H
#define REDIS_COMMAND_REPLY_SIZE_H

#include "redis/command/command.h"

enum { REPLY_MOST = 512 << 20 }; /* in a ring: one more value fits its frame */

static inline uint64_t
reply_size_limit(const struct cmd_env *env, bool is_write)
{
    if (!is_write || !env->limits.is_out_implied)
        return env->limits.out_normal.hard_bytes;
    return env->router != NULL ? REPLY_MOST : INT64_MAX;
}

/* The same for a client's next command, which may be unknown, or EXEC. */
static inline uint64_t
reply_size_limit_of(const struct cmd_call *call)
{
    return reply_size_limit(
        call->env, UNLIKELY(call->client->flags & CLIENT_MULTI)
                       ? cmd_may_write(call)
                       : call->spec != NULL && (call->spec->flags & CMD_WRITE));
}

#endif
