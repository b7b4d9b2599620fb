#include "cluster/topology/key_rules/rule_plan.h"

#include "base/printable.h"
#include "cluster/topology/key_rules/rule_slices.h"

enum {
    OPERATOR_ROOM = 32,            /* rules that learning leaves free */
    TOO_LARGE_MS = 10 * 60 * 1000, /* then the prefix is measured again */
    STUCK_FAILURES = 6,            /* of a slice; about a minute */
    TENTATIVE_SHARE = 25,
    LEARNED_PATTERNS = KEY_PATTERNS_MAX / 2,
};

struct rule_limits
rule_limits_of(struct rule_limits limits, enum key_rule_kind kind)
{
    if (kind == KEY_RULE_TENTATIVE) {
        limits.keys /= TENTATIVE_SHARE;
        limits.bytes /= TENTATIVE_SHARE;
    }
    return limits;
}

static bool
is_too_large(const struct key_rule *rule)
{
    return rule->kind == KEY_RULE_TOO_LARGE || rule->kind == KEY_RULE_CACHE;
}

bool
rule_plan_is_backing_off(const struct key_rule *rule, int64_t wall_ms)
{
    return (is_too_large(rule) || rule->kind == KEY_RULE_OUTGROWN) &&
           wall_ms - rule->since_ms < TOO_LARGE_MS;
}

static bool
has_expired(const struct key_rule *rule, int64_t wall_ms)
{
    return is_too_large(rule) && !rule_plan_is_backing_off(rule, wall_ms);
}

/* The exceptions of a pattern stay, or it would gather their keys. */
static void
forget_old_notes(struct key_rules *rules, int64_t wall_ms)
{
    for (uint32_t i = rules->count; i-- > 0;) {
        const struct key_rule *rule = &rules->all[i];

        if (has_expired(rule, wall_ms) &&
            key_rules_find_pattern(rules, key_rule_prefix(rule)) == NULL)
            key_rules_remove(rules, i);
    }
}

static enum rule_plan
refuse(const char **why, const char *text)
{
    *why = text;
    return RULE_PLAN_REFUSED;
}

/* Learned rules with a longer prefix would have no effect any more. */
static enum rule_plan
add(struct key_rules *rules, struct bytes prefix, enum key_rule_kind kind,
    int64_t wall_ms, const char **why)
{
    if (!key_rules_put(rules, prefix, kind, wall_ms))
        return refuse(why, "a ring has at most 256 rules, 16 of them with a *");
    for (uint32_t i = rules->count; i-- > 0;) {
        struct bytes other = key_rule_prefix(&rules->all[i]);

        if (key_rule_is_learned(&rules->all[i]) &&
            key_rules_match(rules, other) < other.size)
            key_rules_remove(rules, i);
    }
    return RULE_PLAN_CHANGES;
}

/* Return the part before the first star. */
static struct bytes
stem_of(const struct key_rule *rule)
{
    const char *star = memchr(rule->prefix, '*', rule->size);

    return bytes_of(rule->prefix,
                    star != NULL ? (size_t)(star - rule->prefix) : rule->size);
}

static bool
has_star(const struct key_rule *rule)
{
    return key_rule_is_pattern(key_rule_prefix(rule));
}

/* As bull:mail: is of bull:*:. */
static bool
is_instance(const struct key_rule *rule, const struct key_rule *pattern)
{
    return has_star(pattern) && !has_star(rule) &&
           key_rule_match(pattern, key_rule_prefix(rule)) == rule->size;
}

/* A learned rule would take the place of any rule with a longer prefix. */
static bool
forbids(const struct key_rule *rule, const struct key_rule *wanted)
{
    if (key_rule_is_learned(rule) || is_instance(rule, wanted) ||
        (rule->kind == KEY_RULE_CACHE && wanted->kind != KEY_RULE_TENTATIVE))
        return false;
    if (key_rule_match(wanted, key_rule_prefix(rule)) > 0) return true;
    if (rule->kind == KEY_RULE_EXCLUDED &&
        key_rule_match(rule, key_rule_prefix(wanted)) > 0)
        return true;
    /* A pattern may also match just some of an operator's keys. */
    return has_star(wanted) &&
           rule->kind ==
               (has_star(rule) ? KEY_RULE_MANUAL : KEY_RULE_EXCLUDED) &&
           (key_rule_covers(stem_of(wanted), stem_of(rule)) ||
            key_rule_covers(stem_of(rule), stem_of(wanted)));
}

static bool
is_full(const struct key_rules *rules, const struct key_rule *wanted)
{
    if (has_star(wanted) && rules->pattern_count >= LEARNED_PATTERNS)
        return true;
    return rules->count >= KEY_RULES_MAX - OPERATOR_ROOM &&
           key_rules_find(rules, key_rule_prefix(wanted)) == NULL;
}

static enum rule_plan
learn(struct key_rules *rules, const struct key_rule *wanted, int64_t wall_ms,
      const char **why)
{
    uint32_t covered = 0;

    if (key_rules_match(rules, key_rule_prefix(wanted)) > 0)
        return RULE_PLAN_IS_MET;
    for (uint32_t i = rules->count; i-- > 0;) {
        const struct key_rule *rule = &rules->all[i];

        if (!has_expired(rule, wall_ms) && forbids(rule, wanted))
            return refuse(why, "another entry keeps it from being learned");
        if (!key_rule_is_learned(rule)) continue;
        if (is_instance(rule, wanted)) {
            key_rules_remove(rules, i);
        } else if (key_rule_match(wanted, key_rule_prefix(rule)) > 0 &&
                   (has_star(rule) || ++covered > 1)) {
            return refuse(why, "it would gather several queues");
        }
    }
    if (is_full(rules, wanted))
        return refuse(why, "the ring has too many rules");
    return add(rules, key_rule_prefix(wanted), wanted->kind, wall_ms, why);
}

/* A deleted prefix would be learned again at once, so it stays as excluded. Of
 * a manual pattern, that is the part before the first star. */
static enum rule_plan
withdraw(struct key_rules *rules, const struct key_rule *rule, int64_t wall_ms)
{
    struct key_rule old = *rule;

    key_rules_remove(rules, (uint32_t)(rule - rules->all));
    if (old.kind == KEY_RULE_MANUAL) old.size = (uint8_t)stem_of(&old).size;
    if (key_rule_is_active(&old) && old.size > 0 &&
        key_rules_find(rules, key_rule_prefix(&old)) == NULL)
        (void)!key_rules_put(rules, key_rule_prefix(&old), KEY_RULE_EXCLUDED,
                             wall_ms);
    return RULE_PLAN_CHANGES;
}

static void
note_too_large(struct key_rules *rules, const struct key_rule *rule,
               int64_t wall_ms)
{
    (void)!key_rules_put(rules, key_rule_prefix(rule),
                         rule->kind == KEY_RULE_TENTATIVE ? KEY_RULE_CACHE
                                                          : KEY_RULE_TOO_LARGE,
                         wall_ms);
}

/* Return true if a learned entry with this prefix could change the slots of
 * keys that have been spread. */
static bool
disturbs_spread(const struct key_rules *rules, struct bytes prefix)
{
    const struct key_rule *old = key_rules_find(rules, prefix);

    return (old == NULL || !key_rule_is_learned(old)) &&
           key_rule_match(&rules->spread.rule, prefix) > 0;
}

/* The rules are in force, so this must not change any key's slot. */
void
rule_plan_back_off(struct key_rules *rules, const struct rule_change *change,
                   int64_t wall_ms)
{
    struct bytes prefix = key_rule_prefix(&change->rule);

    if (rule_change_spreads(change, rules))
        rule_slices_back_off(rules, wall_ms);
    if (change->verb == RULE_LEARN) {
        note_too_large(rules, &change->rule, wall_ms);
    } else if (change->verb == RULE_UNLEARN &&
               key_rules_match(rules, prefix) > 0 &&
               !disturbs_spread(rules, prefix)) {
        (void)!key_rules_put(rules, prefix, KEY_RULE_OUTGROWN, wall_ms);
    }
}

/* A prefix without an entry becomes an exception to the learned patterns. */
static enum rule_plan
unlearn(struct key_rules *rules, const struct key_rule *rule, int64_t wall_ms,
        const char **why)
{
    const struct key_rule *old = key_rules_find(rules, key_rule_prefix(rule));

    if (old != NULL ? !key_rule_is_learned(old) : has_star(rule))
        return RULE_PLAN_IS_MET;
    if (key_rules_are_spreading(rules) &&
        (rules->spread.failures < STUCK_FAILURES ||
         disturbs_spread(rules, key_rule_prefix(rule))))
        return refuse(why, "another rule is being undone");
    if (old == NULL && is_full(rules, rule))
        return refuse(why, "the ring has too many rules");
    note_too_large(rules, rule, wall_ms);
    return RULE_PLAN_CHANGES;
}

/* Other changes may have removed the entry since the first slice. */
static enum rule_plan
take_slice(struct key_rules *rules, const struct rule_change *change,
           int64_t wall_ms)
{
    const struct key_rule *old =
        key_rules_find(rules, key_rule_prefix(&change->rule));
    bool is_deleted = rules->spread.is_deleted |= change->verb == RULE_DELETE;

    if (!rule_slices_advance(rules)) return RULE_PLAN_CHANGES;
    if (is_deleted && old != NULL) return withdraw(rules, old, wall_ms);
    note_too_large(rules, &change->rule, wall_ms);
    return RULE_PLAN_CHANGES;
}

enum rule_plan
rule_plan_apply(struct key_rules *rules, const struct rule_change *change,
                int64_t wall_ms, const char **why)
{
    struct bytes prefix = key_rule_prefix(&change->rule);
    const struct key_rule *old;

    if (rule_change_spreads(change, rules))
        return take_slice(rules, change, wall_ms);
    if (change->verb != RULE_DELETE) forget_old_notes(rules, wall_ms);
    old = key_rules_find(rules, prefix);
    switch ((enum rule_verb)change->verb) {
    case RULE_ADD:
        if (key_rule_match(&change->rule,
                           key_rule_prefix(&rules->spread.rule)) > 0) {
            rules->spread = (struct key_spread){0};
        } else if (old != NULL && old->kind == KEY_RULE_MANUAL) {
            break;
        }
        return add(rules, prefix, KEY_RULE_MANUAL, wall_ms, why);
    case RULE_DELETE:
        return old != NULL ? withdraw(rules, old, wall_ms)
                           : refuse(why, "no such rule");
    case RULE_PIN:
        if (rules->pinned == change->pinned) break;
        rules->pinned = change->pinned;
        return RULE_PLAN_CHANGES;
    case RULE_LEARN: return learn(rules, &change->rule, wall_ms, why);
    case RULE_UNLEARN: return unlearn(rules, &change->rule, wall_ms, why);
    case RULE_RETIRE:
        if (old == NULL || !key_rule_is_learned(old)) break;
        key_rules_remove(rules, (uint32_t)(old - rules->all));
        return RULE_PLAN_CHANGES;
    case RULE_RESCUE: return RULE_PLAN_CHANGES;
    case RULE_VERBS: break;
    }
    return RULE_PLAN_IS_MET;
}

void
rule_plan_describe(const struct placement *placement, struct buf *out)
{
    static const char *const words[RULE_VERBS][2] = {
        [RULE_ADD] = {"added the rule", "did not add the rule"},
        [RULE_DELETE] = {"deleted the rule", "did not delete the rule"},
        [RULE_PIN] = {"changed the pinned databases",
                      "did not change the pinned databases"},
        [RULE_LEARN] = {"learned the rule", "did not learn the rule"},
        [RULE_UNLEARN] = {"undid the rule", "did not undo the rule"},
        [RULE_RETIRE] = {"dropped the rule", "did not drop the rule"},
        [RULE_RESCUE] = {"moves restored keys to their slots",
                         "did not look for restored keys"},
    };
    const struct rule_change *change = &placement->change;
    bool has_failed = placement->failure[0] != '\0';
    const char *reason = has_failed ? placement->failure : change->reason;

    buf_must_printf(out, "%s",
                    !has_failed &&
                            rule_change_spreads(change, &placement->rules)
                        ? "began to spread the keys of the rule"
                        : words[change->verb][has_failed]);
    if (change->rule.size > 0) {
        buf_must_printf(out, " \"");
        printable_add_name(out,
                           bytes_of(change->rule.prefix, change->rule.size));
        buf_must_printf(out, "\"");
    }
    if (reason[0] != '\0') buf_must_printf(out, ": %s", reason);
}
