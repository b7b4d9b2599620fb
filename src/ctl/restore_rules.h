/*
 * restore_rules.h - give a ring the eviction rules of a backup.
 */
#ifndef CTL_RESTORE_RULES_H
#define CTL_RESTORE_RULES_H

#include "ctl/pipeline.h"

/* `lines` has the values of BACKUP_AUX_RULE, each with its length. Set those
 * rules for which the ring has no policy, and wait until its nodes have them. A
 * rule that the ring refuses gets a warning. Return false after setting the
 * failure. */
bool restore_rules(struct pipeline *ring, struct bytes lines);

#endif
