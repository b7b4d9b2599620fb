/*
 * user_rules.h - a user's ACL rules as one line of words.
 */
#ifndef CTL_MIGRATE_USER_RULES_H
#define CTL_MIGRATE_USER_RULES_H

#include "ctl/migrate/pipeline.h"

/* Of an unchanged default user. */
#define USER_RULES_OPEN "on nopass ~* &* +@all"
/* These add nothing to a new user, and not every server knows them. */
#define USER_RULES_NEUTRAL "alldbs sanitize-payload skip-sanitize-payload"

bool user_rules_has(struct bytes line, struct bytes word);
/* Compare two lines without their neutral words. */
bool user_rules_equal(struct bytes a, struct bytes b);
/* `list` is a reply to ACL LIST. Return the name of one of its users. */
struct bytes user_rules_at(const redisReply *list, size_t index,
                           struct bytes *rules);
bool user_rules_find(const redisReply *list, struct bytes name,
                     struct bytes *rules);
/* Run ACL SETUSER with the words of `reset`, and those of `rules` that are not
 * in `omitted`. Returns as pipeline_try() does. */
redisReply *user_rules_set(struct pipeline *server, struct bytes name,
                           const char *reset, struct bytes rules,
                           const char *omitted);

#endif
