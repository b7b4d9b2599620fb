/*
 * permit.h - enforce the rules of a client's user, wherever a command starts:
 * at the gates, at EXEC, in a script, and when a blocked command is retried.
 *
 * Only clients with CLIENT_RESTRICTED need to be asked about.
 */
#ifndef REDIS_COMMAND_ACL_PERMIT_H
#define REDIS_COMMAND_ACL_PERMIT_H

#include "redis/command/acl/check.h"

enum permit_context { PERMIT_TOP_LEVEL, PERMIT_EXEC, PERMIT_SCRIPT };

struct permit_error {
    char text[512]; /* without '-' */
};

/* Return false, with the error for the client, if the call is refused. That is
 * counted and logged. */
bool permit_call(const struct cmd_call *call, enum permit_context context,
                 struct permit_error *error);
/* The same for a command of an EXEC. A refusal is written as its reply. */
bool permit_queued(const struct cmd_call *call);
/* For a search command, whose first argument names an index with these
 * prefixes. A refusal is written as its reply. */
bool permit_prefixes(const struct cmd_call *call, const struct bytes *prefixes,
                     uint32_t count, int access);
/* The text of a verdict. `names_object`: include the key or channel. */
void permit_explain(const struct user *user, struct verdict verdict,
                    const struct cmd_spec *spec, const struct bytes *args,
                    bool names_object, struct buf *out);

#endif
