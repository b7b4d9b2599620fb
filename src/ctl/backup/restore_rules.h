/*
 * restore_rules.h - give a ring the eviction and compression rules of a backup.
 */
#ifndef CTL_BACKUP_RESTORE_RULES_H
#define CTL_BACKUP_RESTORE_RULES_H

#include "ctl/migrate/pipeline.h"

/* `lines` has the values of BACKUP_AUX_RULE, each with its length. Set each
 * rule unless the ring has that option for its name, and wait until all have
 * spread. *count leaves out those that were refused or are of an unknown kind.
 * Return false after setting the failure. */
bool restore_rules(struct pipeline *ring, struct bytes lines, uint64_t *count);

#endif
