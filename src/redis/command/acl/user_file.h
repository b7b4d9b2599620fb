/*
 * user_file.h - read users from an ACL file or from `user` directives.
 *
 * Both append to `list` and return the number of problems. Each problem is a
 * line in `problems` that names its place and shows no password.
 */
#ifndef REDIS_COMMAND_ACL_USER_FILE_H
#define REDIS_COMMAND_ACL_USER_FILE_H

#include "redis/command/acl/users.h"

enum { USER_FILE_BYTES_MAX = 8 << 20, USER_FILE_USERS_MAX = 4096 };

uint32_t user_file_read(const struct settings *settings, struct bytes text,
                        struct user_list *list, struct buf *problems);
uint32_t user_file_read_directives(const struct settings *settings,
                                   struct user_list *list,
                                   struct buf *problems);

#endif
