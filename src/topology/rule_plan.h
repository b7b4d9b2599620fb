/*
 * rule_plan.h - what a request does to the co-location rules.
 */
#ifndef TOPOLOGY_RULE_PLAN_H
#define TOPOLOGY_RULE_PLAN_H

#include "ring/placement.h"

/* How much the keys of a learned rule may weigh. */
struct rule_limits {
    uint64_t keys, bytes;
};

/* Return the limits for a rule of this kind. */
struct rule_limits rule_limits_of(struct rule_limits limits,
                                  enum key_rule_kind kind);

enum rule_plan { RULE_PLAN_CHANGES, RULE_PLAN_IS_MET, RULE_PLAN_REFUSED };

/* Edit `rules`, which are of no use afterwards unless the plan changes them.
 * With RULE_PLAN_REFUSED, *why is a static text. */
enum rule_plan rule_plan_apply(struct key_rules *rules,
                               const struct rule_change *change,
                               int64_t wall_ms, const char **why);
/* Note that the prefix of a learned rule is too large, in place of the rule. */
void rule_plan_too_large(struct key_rules *rules, const struct key_rule *rule,
                         int64_t wall_ms);
/* Append the text of the event that ends the placement's change. */
void rule_plan_describe(const struct placement *placement, struct buf *out);

#endif
