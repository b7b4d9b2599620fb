/*
 * eviction_rules.h - build the table of store/eviction/policy.h from kula.conf
 * and the ring's rules.
 *
 * A key is evicted by its primary, so a rule in one node's file must apply on
 * all. So each node keeps its file's rules in the catalog:
 *
 *     name    the node's id
 *     value   for each rule: u8 1 for a database | u8 policy | bytes name
 *
 * Where files disagree, the policy that may evict the fewest keys wins.
 */
#ifndef NODE_SERVICES_SETTINGS_EVICTION_RULES_H
#define NODE_SERVICES_SETTINGS_EVICTION_RULES_H

#include "config/settings.h"
#include "node/services/service/service.h"
#include "redis/command/prefix.h"
#include "storage/store/eviction/policy.h"

struct diagnosis_sink;
struct ring;

/* Return a new table with the rules of all nodes' files, or NULL for none. */
struct policy_rules *eviction_rules_new(const struct node *node,
                                        bool is_in_ring);
/* Add the valid rules of a catalog record. */
void eviction_rules_merge(struct policy_rules **rules, struct bytes record);
/* Return true if the members' files differ. Any thread. */
bool eviction_rules_are_uneven(const struct ring *ring);
/* Log a warning for each prefix in the file that looks like a pattern. */
void eviction_rules_warn(const struct settings *settings);
/* On worker 0: publish this node's edited rules in the next tick. */
void eviction_rules_note_edit(const struct ring *ring);
/* On worker 0: note if a command overrides a rule of this node's file. */
void eviction_rules_report(const struct node *node,
                           const struct diagnosis_sink *sink);
/* Add the policy of a ring-wide rule, if it has one. It replaces the file's. */
void eviction_rules_add(struct policy_rules **rules,
                        const struct prefix_rule *rule);

extern const struct service eviction_rules_service;

#endif
