/*
 * requirepass.h - decide which requirepass is in force on this node.
 *
 * Each node publishes the password of its configuration. CONFIG SET publishes
 * one for the whole ring, which overrides a node's own until that is edited,
 * or until another node is edited to the same password. A node uses the first
 * of these that exists:
 *
 *     1  its own password, unless that is overridden
 *     2  the password of CONFIG SET, if it already uses that instead of its own
 *     3  the newest password of another node that is not overridden
 *     4  the password of CONFIG SET
 *
 * So nodes may differ during a rolling rotation, but none is open while another
 * has a password, and a new node does not revive a password that edits have
 * retired. The catalog holds only hashes, of USER_HASH_BYTES each:
 *
 *     CATALOG_NODE_PASSWORDS  node's id  u64 version of the CONFIG SET that the
 *                                        edit came after, or 0 | [hash] |
 *                                        [u64 version of the CONFIG SET whose
 *                                        password the node uses instead]
 *     CATALOG_RING_PASSWORD   "ring"     bytes hash; empty after a removal |
 *                                        the hashes that it has replaced
 *
 * All functions are thread-safe.
 */
#ifndef REDIS_COMMAND_ACL_REQUIREPASS_H
#define REDIS_COMMAND_ACL_REQUIREPASS_H

#include "redis/command/acl/user.h"

/* Copy the hash of the password in force. Return false, and zeros, if there is
 * none. */
bool requirepass_get(struct cmd_shared *shared, char hash[USER_HASH_BYTES]);
/* At start-up and reload: this is the password of the node's configuration. */
void requirepass_adopt(struct cmd_shared *shared, struct bytes password,
                       int64_t wall_ms);
/* At start-up, in place of that: go on with the password of the previous run's
 * configuration. Return false if the catalog has none. */
bool requirepass_keep(struct cmd_shared *shared);
/* Append to a change of the catalog: give the whole ring this password, or
 * none if it is empty. */
void requirepass_put(struct cmd_shared *shared, struct buf *change,
                     struct bytes password, int64_t wall_ms);
/* Call after the catalog may have changed. Return true if another password is
 * now in force. */
bool requirepass_refresh(struct cmd_shared *shared);
/* Append the catalog records that keep a peer from being open. */
void requirepass_announce(struct cmd_shared *shared, struct buf *out);

#endif
