/*
 * restore_rules.h - give a ring the prefix rules, database rules and
 * consistency settings of a backup, without weakening the ring.
 */
#ifndef CTL_BACKUP_RESTORE_RULES_H
#define CTL_BACKUP_RESTORE_RULES_H

#include "ctl/migrate/pipeline.h"

/* `lines` has the values of BACKUP_AUX_RULE and BACKUP_AUX_SETTING, each with
 * its length. Apply them, name the exceptions, and wait until all nodes have
 * the changes. *lost counts the lines that were refused, do not fit the ring,
 * or are of an unknown kind. Return false after setting the failure. */
bool restore_rules(struct pipeline *ring, struct bytes lines, uint64_t *lost);

#endif
