/*
 * password.h - random secrets, and the passwords in a `user` line.
 */
#ifndef CTL_SETUP_PASSWORD_H
#define CTL_SETUP_PASSWORD_H

#include "base/buf.h"

#define PASSWORD_SUFFIX                                                        \
    ".password" /* of a user's file in the ring's folder                       \
                 */

enum { PASSWORD_ROOM = 49, PASSWORD_RULE_ROOM = 66 };

/* Make 192 random bits, in hexadecimal. */
void password_new(char out[PASSWORD_ROOM]);
/* Make the ACL rule that grants a password by its hash: "#" and SHA-256. */
void password_rule(struct bytes password, char out[PASSWORD_RULE_ROOM]);
/* Append the hashed rule of each password in a `user` line. Each takes
 * PASSWORD_RULE_ROOM bytes. */
void password_list(struct bytes line, struct buf *rules);
bool password_is_listed(struct bytes rules, const char *rule);
/* Copy a `user` line, and add `password` after the last one that it has. Return
 * false, and copy nothing, if the user has none. */
bool password_add(struct bytes line, struct bytes password, struct buf *out);
/* Copy a `user` line without the passwords in the list `rules`. */
void password_drop(struct bytes line, struct bytes rules, struct buf *out);
/* Copy the rules of a `user` line, each after a blank, except those that decide
 * whether and how the user logs in. Return false if there were such rules. */
bool password_copy_rights(struct bytes line, struct buf *out);

#endif
