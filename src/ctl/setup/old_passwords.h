/*
 * old_passwords.h - know which passwords `rekey --finish` must drop.
 *
 * A rotation records each of them in a comment above the user's line:
 *
 *     # kula-old-password app 5e884898...
 */
#ifndef CTL_SETUP_OLD_PASSWORDS_H
#define CTL_SETUP_OLD_PASSWORDS_H

#include "ctl/setup/ring_edit.h"

struct old_passwords {
    struct buf records; /* the comments */
    /* What stays to the users that lose a password, as password_list() has it.
     */
    struct buf kept;
    /* A user whose rotation may be unfinished, but has no records; or "". */
    char unknown[DIRECTIVE_WORD_ROOM];
};

/* Append the records for a user's line, and the line with `password` added.
 * Return false, and append nothing, if the user has no password. */
bool old_passwords_add(const struct directive *user, struct bytes password,
                       struct buf *out);
/* Fill in a zeroed `old`. A user never loses its last password. */
void old_passwords_find(struct old_passwords *old,
                        const struct ring_edit *edit);
/* Return true if `rule` is recorded as an old password of the user. */
bool old_passwords_has(const struct old_passwords *old, const char *user,
                       const char *rule);
void old_passwords_deinit(struct old_passwords *old);
/* A ring_editor that removes the old passwords and their records. */
bool old_passwords_drop(const struct old_passwords *old,
                        const struct directive *line, struct buf *out);

#endif
