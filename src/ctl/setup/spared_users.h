/*
 * spared_users.h - find the passwords that a rekey has not replaced.
 *
 * A rekey edits only the ring file. The ring can have more users, from ACL
 * SETUSER, an import or a host's own kula.conf. Whoever replaces all secrets
 * must learn that their passwords still work.
 */
#ifndef CTL_SETUP_SPARED_USERS_H
#define CTL_SETUP_SPARED_USERS_H

#include "ctl/gather.h"
#include "ctl/setup/old_passwords.h"
#include "ctl/setup/outcome.h"

/* Add a warning for each such user, and their names as `unchanged_users`.
 * `lists` has the nodes' replies to ACL LIST, and is empty if none was asked.
 */
void spared_users_report(const struct gather *lists,
                         const struct ring_edit *edit,
                         const struct old_passwords *old,
                         struct outcome *outcome);

#endif
