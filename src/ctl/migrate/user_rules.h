/*
 * user_rules.h - a user's ACL rules as one line of words.
 */
#ifndef CTL_MIGRATE_USER_RULES_H
#define CTL_MIGRATE_USER_RULES_H

#include "ctl/migrate/pipeline.h"

bool user_rules_has(struct bytes line, struct bytes word);
/* Run ACL SETUSER with the words of `reset`, and those of `rules` that are not
 * in `omitted`. Returns as pipeline_try() does. */
redisReply *user_rules_set(struct pipeline *server, struct bytes name,
                           const char *reset, struct bytes rules,
                           const char *omitted);

#endif
