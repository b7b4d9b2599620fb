/*
 * eviction_rules.h - build the table of store/policy.h from kula.conf and the
 * ring's rules.
 */
#ifndef NODE_SETTINGS_EVICTION_RULES_H
#define NODE_SETTINGS_EVICTION_RULES_H

#include "command/prefix.h"
#include "config/settings.h"
#include "store/policy.h"

/* Return a new table with the rules of kula.conf, or NULL if it has none. */
struct policy_rules *eviction_rules_new(const struct settings *settings);
/* Add the policy of a ring-wide rule, if it has one. It replaces the file's. */
void eviction_rules_add(struct policy_rules **rules,
                        const struct prefix_rule *rule);

#endif
