/*
 * reply_limit.h - the error that replaces a reply over the output limit.
 */
#ifndef REDIS_RESP_REPLY_LIMIT_H
#define REDIS_RESP_REPLY_LIMIT_H

#include "base/base.h"

/* ERR would invite a retry, so a command that may have written is UNCERTAIN. */
static inline const char *
reply_limit_error(bool may_have_written)
{
    return may_have_written
               ? "UNCERTAIN the command was executed, but its reply is "
                 "larger than client-output-buffer-limit"
               : "ERR the reply is larger than client-output-buffer-limit";
}

#endif
