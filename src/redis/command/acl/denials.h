/*
 * denials.h - ACL LOG: the commands and logins that this node has refused.
 * All functions are thread-safe.
 */
#ifndef REDIS_COMMAND_ACL_DENIALS_H
#define REDIS_COMMAND_ACL_DENIALS_H

#include "redis/command/command.h"

/* The texts are static. */
struct denial_facts {
    const char *reason;  /* "auth", "command", "key" or "channel" */
    const char *context; /* "toplevel", "multi" or "lua" */
    struct bytes object, user;
};

void denials_add(const struct cmd_call *call, const struct denial_facts *facts);
/* Reply with the newest `most` entries. */
void denials_reply(struct cmd_call *call, uint64_t most);
/* Keep the newest `most` entries; 0 also frees all memory. */
void denials_trim(struct denials *denials, uint64_t most);

#endif
