/*
 * acl_file.h - the aclfile on disk. A relative name starts at `dir`.
 */
#ifndef SYSTEM_SERVER_ACL_FILE_H
#define SYSTEM_SERVER_ACL_FILE_H

#include "redis/command/acl/users.h"

/* Read the users that a node's files define: those of the aclfile in
 * `settings`, or else the `user` lines in `lines`. `dir_fd` stands for `dir`.
 * Return the number of problems; each is a line in `problems`. */
uint32_t acl_file_load(const struct settings *settings,
                       const struct settings *lines, int dir_fd,
                       struct user_list *users, struct buf *problems);
/* Both return NULL, or a static reason. */
const char *acl_file_read(const struct settings *settings, int dir_fd,
                          struct buf *text);
const char *acl_file_write(const struct settings *settings, struct bytes text);

#endif
