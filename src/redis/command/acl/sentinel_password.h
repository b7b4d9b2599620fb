/*
 * sentinel_password.h - decide which sentinel-requirepass is in force.
 *
 * CONFIG SET publishes the password for the whole ring. A node uses it, unless
 * it has since started with one of its own that no CONFIG SET has replaced by
 * another. An edited file therefore takes effect, and an outdated one does not.
 *
 *     CATALOG_SENTINEL_PASSWORD  "ring"  hash | up to 256 replaced hashes
 */
#ifndef REDIS_COMMAND_ACL_SENTINEL_PASSWORD_H
#define REDIS_COMMAND_ACL_SENTINEL_PASSWORD_H

#include "redis/command/command.h"

void sentinel_password_hash(const struct cmd_shared *shared,
                            char hash[USER_HASH_BYTES]);
/* An empty text matches if there is no password. */
bool sentinel_password_is(const struct cmd_shared *shared, struct bytes text);
/* For CONFIG SET, which replies. `old` was this node's setting. */
void sentinel_password_share(struct cmd_call *call, struct bytes old,
                             struct bytes password);

#endif
