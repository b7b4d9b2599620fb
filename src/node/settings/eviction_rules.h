/*
 * eviction_rules.h - build the table of store/eviction/policy.h from kula.conf
 * and the ring's rules.
 *
 * A key is evicted by its primary, so a rule in one node's file must apply on
 * all. At feature level 6, each node keeps its file's rules in the catalog:
 *
 *     name    the node's id
 *     value   for each rule: u8 1 for a database | u8 policy | bytes name
 *
 * Where files disagree, the policy that may evict the fewest keys wins.
 */
#ifndef NODE_SETTINGS_EVICTION_RULES_H
#define NODE_SETTINGS_EVICTION_RULES_H

#include "command/prefix.h"
#include "config/settings.h"
#include "store/eviction/policy.h"

struct node;
struct worker;

struct file_rules {
    _Atomic bool are_uneven; /* the members' files differ */
    /* Worker 0. */
    uint64_t generation; /* of the catalog, as last applied */
    uint64_t orphans;    /* digest of the records without a member */
    int64_t orphans_since_ms, review_ms;
};

/* Return a new table with the rules of all nodes' files, or NULL for none. */
struct policy_rules *eviction_rules_new(const struct node *node,
                                        bool is_in_ring);
/* Add the valid rules of a catalog record. */
void eviction_rules_merge(struct policy_rules **rules, struct bytes record);
/* Publish this node's file, and follow the others'. Call on worker 0. */
void eviction_rules_tick(struct worker *worker);
/* Log a warning for each prefix in the file that looks like a pattern. */
void eviction_rules_warn(const struct settings *settings);
/* Add the policy of a ring-wide rule, if it has one. It replaces the file's. */
void eviction_rules_add(struct policy_rules **rules,
                        const struct prefix_rule *rule);

#endif
