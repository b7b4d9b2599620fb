/*
 * changes.h - the commands that change users or write them to a file.
 */
#ifndef REDIS_COMMAND_ACL_CHANGES_H
#define REDIS_COMMAND_ACL_CHANGES_H

#include "redis/command/acl/user.h"

void changes_setuser(struct cmd_call *call);
void changes_deluser(struct cmd_call *call);
void changes_load(struct cmd_call *call);
void changes_save(struct cmd_call *call);
/* Give the whole ring this password. It also replaces any passwords that ACL
 * rules gave the default user. Replies for CONFIG SET. */
void changes_set_requirepass(struct cmd_call *call, struct bytes password);
/* Send a change of the catalog to all nodes. The reply waits for them. */
void changes_publish(struct cmd_call *call, struct bytes change);
/* Another node's change has been merged, and the users refreshed. Append the
 * records of users that have replaced its own. */
void changes_find_rivals(struct cmd_shared *shared, struct bytes change,
                         struct buf *out);

/* Return a new user like `user`, as clients see it: requirepass, where it
 * applies, is one of its passwords. */
struct user *changes_view(struct cmd_shared *shared, const struct user *user);
/* Append its line of ACL LIST, without a line ending. */
void changes_describe(struct cmd_shared *shared, const struct user *user,
                      struct buf *out);

#endif
