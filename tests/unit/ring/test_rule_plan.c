/*
 * Learned patterns and their exceptions, beside the other entries.
 */
#include "base/rng.h"
#include "support/case.h"
#include "topology/rule_plan.h"

enum { HOUR_MS = 3600 * 1000 };

static struct rule_change
change_of(enum rule_verb verb, const char *prefix)
{
    struct rule_change change = {.verb = (uint8_t)verb,
                                 .rule.kind = KEY_RULE_LEARNED,
                                 .rule.size = (uint8_t)strlen(prefix)};

    memcpy(change.rule.prefix, prefix, change.rule.size);
    return change;
}

static bool
changes(struct key_rules *rules, enum rule_verb verb, const char *prefix,
        int64_t wall_ms)
{
    struct rule_change change = change_of(verb, prefix);
    struct key_rules next = *rules;
    const char *why;

    if (rule_plan_apply(&next, &change, wall_ms, &why) != RULE_PLAN_CHANGES)
        return false;
    *rules = next;
    return true;
}

CASE(rule_plan, an_exception_lasts_until_its_queue_is_learned)
{
    struct key_rules rules = {0};

    cr_assert(changes(&rules, RULE_LEARN, "q:a:", 0));
    cr_assert(changes(&rules, RULE_LEARN, "q:b:", 0));
    cr_assert(changes(&rules, RULE_LEARN, "q:*:", 0) && rules.count == 1);
    cr_assert(not(changes(&rules, RULE_LEARN, "q:", 0)));
    cr_assert(changes(&rules, RULE_UNLEARN, "q:a:", 0));
    cr_assert(not(changes(&rules, RULE_LEARN, "q:a:", 0)));
    cr_assert(changes(&rules, RULE_ADD, "other:", HOUR_MS));
    cr_assert(key_rules_match(&rules, BYTES_LIT("q:a:1")) == 0);
    cr_assert(key_rules_match(&rules, BYTES_LIT("q:b:1")) == 4);
    cr_assert(changes(&rules, RULE_LEARN, "q:a:", HOUR_MS));
    cr_assert(key_rules_match(&rules, BYTES_LIT("q:a:1")) == 4);
}

CASE(rule_plan, no_pattern_is_learned_against_the_operator)
{
    struct key_rules rules = {0};

    cr_assert(changes(&rules, RULE_LEARN, "*:mail:", 0));
    cr_assert(changes(&rules, RULE_DELETE, "*:mail:", 0));
    cr_assert(not(changes(&rules, RULE_LEARN, "*:mail:", HOUR_MS)));
    cr_assert(not(changes(&rules, RULE_LEARN, "a:mail:", HOUR_MS)));
    cr_assert(changes(&rules, RULE_ADD, "q:a:b:", 0));
    cr_assert(not(changes(&rules, RULE_LEARN, "q:*:", 0)));
    cr_assert(changes(&rules, RULE_DELETE, "q:a:b:", 0));
    cr_assert(not(changes(&rules, RULE_LEARN, "q:*:", 0)));
    cr_assert(changes(&rules, RULE_LEARN, "r:*:", 0));
}

/* Nobody would move the keys. */
CASE(rule_plan, a_failed_change_leaves_every_key_in_its_slot)
{
    static const char *const names[] = {
        "a",    "a:",   "a:b:",   "a:c:",   "c:b:",
        "a:*:", "*:b:", "a:b:c:", "a:*:c:", "a:c:c:"};
    struct key_rules rules = {0};
    struct rng rng = {1};

    for (int64_t round = 0; round < 10000; round++) {
        enum rule_verb verb = (enum rule_verb)rng_below(&rng, RULE_RESCUE);
        const char *prefix = names[rng_below(&rng, ARRAY_LEN(names))];
        struct rule_change change = change_of(verb, prefix);
        struct key_rules before = rules;
        int64_t wall_ms = round * HOUR_MS / 30;

        if (round % 25 == 0) rules = before = (struct key_rules){0};
        if (!changes(&rules, verb, prefix, wall_ms) || rng_below(&rng, 2))
            continue;
        rules = before;
        rule_plan_back_off(&rules, &change, wall_ms);
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
            cr_assert(key_rules_match(&rules, bytes_str(names[i])) ==
                      key_rules_match(&before, bytes_str(names[i])));
    }
}
