/*
 * quorum_error.h - recognize the errors that report failed or slow nodes.
 */
#ifndef REDIS_RESP_QUORUM_ERROR_H
#define REDIS_RESP_QUORUM_ERROR_H

#include "base/bytes.h"
#include "redis/resp/reply_limit.h"

static inline bool
reply_is_error_of(struct bytes reply, const char *text)
{
    size_t size = strlen(text);

    return reply.size > size && reply.data[0] == '-' &&
           memcmp(reply.data + 1, text, size) == 0;
}

/* Return true for NOQUORUM and UNCERTAIN, except for an oversized reply. */
static inline bool
reply_is_quorum_error(struct bytes reply)
{
    return reply_is_error_of(reply, "NOQUORUM ") ||
           (reply_is_error_of(reply, "UNCERTAIN ") &&
            !reply_is_error_of(reply, reply_limit_error(true)));
}

#endif
