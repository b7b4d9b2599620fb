/*
 * rule_plan.h - what a request does to the co-location rules.
 */
#ifndef CLUSTER_TOPOLOGY_KEY_RULES_RULE_PLAN_H
#define CLUSTER_TOPOLOGY_KEY_RULES_RULE_PLAN_H

#include "ring/placement.h"

/* How much the keys of a learned rule may weigh. */
struct rule_limits {
    uint64_t keys, bytes;
    /* The largest key that moves for a learned rule, and for any other change.
     */
    uint64_t key_bytes, manual_key_bytes;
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
/* The change has failed because of its keys. If it was the ring's own, note
 * that, so that it is not tried again at once. */
void rule_plan_back_off(struct key_rules *rules,
                        const struct rule_change *change, int64_t wall_ms);
/* Return true while such a note counts. */
bool rule_plan_is_backing_off(const struct key_rule *rule, int64_t wall_ms);
/* Append the text of the event that ends the placement's change. */
void rule_plan_describe(const struct placement *placement, struct buf *out);

#endif
