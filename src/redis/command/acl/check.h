/*
 * check.h - decide whether a user may run a command.
 *
 * One selector must allow all of it: the command, its databases, its keys and
 * its channels.
 */
#ifndef REDIS_COMMAND_ACL_CHECK_H
#define REDIS_COMMAND_ACL_CHECK_H

#include "redis/command/acl/user.h"

/* If several selectors refuse, the highest reason is reported. */
enum check_result {
    CHECK_ALLOWED,
    CHECK_COMMAND,
    CHECK_DATABASE,
    CHECK_KEY,
    CHECK_CHANNEL,
};

struct verdict {
    enum check_result result;
    uint32_t at; /* the argument that was refused */
    /* Of a command with CMD_CLAIMS: a selector that allows it can read every
     * key. */
    bool reads_all_keys;
};

/* The arity must be right. `db` is the selected database. */
struct verdict check_command(const struct user *user, uint32_t db,
                             const struct cmd_spec *spec,
                             const struct bytes *args, uint32_t arg_count);
/* Return true if any selector allows a channel, or a pattern of PSUBSCRIBE. */
bool check_subscription(const struct user *user, struct bytes name,
                        bool is_pattern);
/* Return true if the root permissions, or a selector that allows the command,
 * can read every key of every database. */
bool check_whole_read(const struct user *user, const struct bytes *args,
                      uint32_t arg_count);
/* Return true if a selector that allows a search command also grants `access`
 * to every key of database 0 that has one of the prefixes. */
bool check_prefixes(const struct user *user, const struct cmd_call *call,
                    const struct bytes *prefixes, uint32_t count, int access);
/* Return the name of what was refused. */
struct bytes check_object(struct verdict verdict, const struct cmd_spec *spec,
                          const struct bytes *args);

#endif
