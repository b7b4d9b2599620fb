/*
 * absent.h - commands and categories of Redis 8.8 and Valkey 9.1 that Kula
 * lacks. ACL rules may name them. Such a rule stays in the user's description,
 * so it takes effect in a release that has the command.
 */
#ifndef REDIS_COMMAND_ACL_ABSENT_H
#define REDIS_COMMAND_ACL_ABSENT_H

#include "base/bytes.h"

/* `name` is "command", "command|subcommand" or "@category", in lower case. */
bool absent_has(struct bytes name);

#endif
