/*
 * users.h - the users of the ring, and changes to them.
 *
 * Users are records of the catalog (member/catalog.h), which saves and spreads
 * them. The default user has none until it is changed.
 *
 *     CATALOG_USERS        user's name   u64 birth | description
 *     CATALOG_USER_FILES   node's id     {bytes name | u64 hash} of each user
 *                                        that its files last defined
 *
 * All functions are thread-safe.
 */
#ifndef REDIS_COMMAND_ACL_USERS_H
#define REDIS_COMMAND_ACL_USERS_H

#include "redis/command/acl/user.h"

/* Holds a reference to each of its users. Zeroed memory is an empty list. */
struct user_list {
    struct user **users;
    size_t count;
};

void users_init(struct users *users, struct catalog *catalog,
                struct bytes node_name);
void users_deinit(struct users *users);
/* Call after the catalog may have changed. */
void users_refresh(struct users *users);
void users_set_awaited(struct users *users, bool is_awaited);
/* Review the logins made so far, as when awaited users have arrived. */
void users_recheck_logins(struct users *users);

/* Return a reference, or NULL, also for a default user that was never changed.
 */
struct user *users_find(struct users *users, struct bytes name);
/* The same, but the default user always exists. */
struct user *users_get(struct users *users, struct bytes name);
/* Return a user with exactly these user_rights(): this node's, if it has them.
 */
struct user *users_with_rights(struct users *users, struct bytes name,
                               struct bytes rights);
bool users_exists(struct users *users, struct bytes name);
/* List all users by name, including the default user. */
struct user_list users_list(struct users *users);
/* Takes the reference. */
void user_list_add(struct user_list *list, struct user *user);
const struct user *user_list_find(const struct user_list *list,
                                  struct bytes name);
void user_list_deinit(struct user_list *list);

/* Append to a change of the catalog. A user that exists keeps its birth. */
void users_put(struct users *users, struct buf *change, const struct user *user,
               int64_t wall_ms);
void users_delete(struct users *users, struct buf *change, struct bytes name,
                  int64_t wall_ms);
/* Replace all users by those of this node's file. */
void users_replace(struct users *users, struct buf *change,
                   const struct user_list *file, int64_t wall_ms);
/* Record what this node's files define now. */
void users_note_file(struct users *users, struct buf *change,
                     const struct user_list *file, int64_t wall_ms);
/* Apply a change on this node. Return false if the catalog is full. */
bool users_commit(struct users *users, const struct buf *change);

/* At start-up and reload: apply whatever was added to, changed in or removed
 * from this node's files since they were last noted. Files without any user
 * remove none, because a failed template or a full disk leaves such files. */
void users_adopt_file(struct users *users, const struct user_list *file,
                      int64_t wall_ms);
/* Return true while a user that such files have lost still exists. */
bool users_outlast_file(struct users *users, int64_t wall_ms);
/* Append the names of the users that this node has removed since the last call.
 * Return false if there are none. */
bool users_take_removals(struct users *users, struct buf *names);
/* Append the names of those that are no longer as this node's files define
 * them, separated by commas. */
void users_name_overridden(struct users *users, struct buf *out);

#endif
