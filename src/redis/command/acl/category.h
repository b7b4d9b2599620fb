/*
 * category.h - the ACL categories of commands, which cmd_spec.acl lists.
 */
#ifndef REDIS_COMMAND_ACL_CATEGORY_H
#define REDIS_COMMAND_ACL_CATEGORY_H

#include "redis/command/command.h"

enum { CATEGORY_COUNT = 24 };

/* In Redis's order. */
extern const char *const category_names[CATEGORY_COUNT];

/* Return the entry of category_names, ignoring case, or NULL. */
const char *category_find(struct bytes name);
bool category_includes(const char *category, const struct cmd_spec *spec);

#endif
