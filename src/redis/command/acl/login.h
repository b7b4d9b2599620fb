/*
 * login.h - bind clients to users.
 *
 * A client holds a reference to its user. CLIENT_RESTRICTED is set unless that
 * user may do anything, and sends its commands through permit.h.
 *
 * While the default user is `nopass`, requirepass.h decides its password. A
 * password that it refuses may still log in the user of auth-fallback-user.
 */
#ifndef REDIS_COMMAND_ACL_LOGIN_H
#define REDIS_COMMAND_ACL_LOGIN_H

#include "redis/command/acl/user.h"

#define LOGIN_LOADING_TEXT                                                     \
    "LOADING this node does not have the ring's users yet"

#define LOGIN_WRONGPASS_TEXT                                                   \
    "WRONGPASS invalid username-password pair or user is disabled."

#define LOGIN_NEEDLESS_TEXT                                                    \
    "ERR AUTH <password> called without any password configured for the "      \
    "default user. Are you sure your configuration is correct?"

/* Return true while this node may lack users that its ring has. */
bool login_is_provisional(const struct cmd_shared *shared);
/* Return true if AUTH would succeed. */
bool login_accepts(struct cmd_shared *shared, struct bytes name,
                   struct bytes password);
/* Return true if the default user has a password, even if it is off. */
bool login_has_default_password(struct cmd_shared *shared);
/* Return false if ACL rules, and not requirepass, decide its passwords. */
bool login_uses_requirepass(struct cmd_shared *shared);
/* Return true if a new connection is logged in without AUTH. */
bool login_is_open(struct cmd_shared *shared);
/* Return false if a client needs a certificate, or access to the Unix socket,
 * before it can try to log in. */
bool login_has_public_port(const struct cmd_shared *shared);
/* Make it a client of the default user, logged in if login_is_open(). */
void login_reset(struct cmd_env *env, struct client *client);
/* Return true if AUTH without a name has no password to compare. */
bool login_is_needless(struct cmd_shared *shared);
/* Log in and return NULL, or count the failure and return the error's text. */
const char *login_try(struct cmd_call *call, struct bytes name,
                      struct bytes password);
/* The same for AUTH and HELLO, with a reply on failure. */
bool login_with_password(struct cmd_call *call, struct bytes name,
                         struct bytes password);
/* Log in without a password, if the user exists and is on. */
void login_with_certificate(struct cmd_env *env, struct client *client,
                            struct bytes name);

static inline bool
login_is_stale(const struct cmd_env *env, const struct client *client)
{
    return client->users_generation !=
           atomic_load_explicit(&env->shared->users.generation,
                                memory_order_relaxed);
}

/* Follow changes to the client's user. Return false if the connection must be
 * closed: the user is gone, or has lost a channel that it subscribes to. */
bool login_review(struct cmd_env *env, struct client *client);

#endif
