/*
 * rules.h - the rule language of ACL SETUSER, `user` lines and ACL files, as in
 * Redis 7.4.
 */
#ifndef REDIS_COMMAND_ACL_RULES_H
#define REDIS_COMMAND_ACL_RULES_H

#include "redis/command/acl/user.h"

struct rules_options {
    bool grants_channels; /* acl-pubsub-default allchannels */
    /* Skip commands and categories that only another release knows. */
    bool is_lenient;
    bool is_repeated;  /* so a password to remove may already be gone */
    uint32_t db_count; /* db= accepts these, and all low databases */
};

struct rules_error {
    const char *reason; /* static; NULL for a parenthesis that is not closed */
    char rule[257];     /* may be cut short */
};

struct rules_options rules_options_of(const struct settings *settings);
/* Return NULL, or why no user can have this name. */
const char *rules_refuse_name(struct bytes name);
/* Return an unsealed user as ACL SETUSER creates it. */
struct user *rules_new_user(struct bytes name, struct rules_options options);
/* Apply rules to a user that is not shared yet, and seal it. After a failure it
 * is only fit to be released. */
bool rules_apply(struct user *user, const struct bytes *rules, size_t count,
                 struct rules_options options, struct rules_error *error);
/* The same for rules that are separated by spaces. */
bool rules_apply_text(struct user *user, struct bytes text,
                      struct rules_options options, struct rules_error *error);
/* Build a sealed user from a description. One that makes no sense gives a user
 * that is off and may do nothing. */
struct user *rules_rebuild(struct bytes name, struct bytes text);

#endif
