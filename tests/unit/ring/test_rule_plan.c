/*
 * Learned patterns and their exceptions, beside the other entries.
 */
#include "base/rng.h"
#include "cluster/topology/key_rules/rule_plan.h"
#include "cluster/topology/key_rules/rule_slices.h"
#include "ring/slot.h"
#include "support/case.h"

#include <stdio.h>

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

static const char *const names[] = {
    "a",    "a:",   "a:b:",   "a:c:",   "c:b:",
    "a:*:", "*:b:", "a:b:c:", "a:*:c:", "a:c:c:"};

enum { KEYS = 4 * ARRAY_LEN(names) };

/* Valid until the next call. */
static struct bytes
key_at(uint64_t i)
{
    static char name[32];

    (void)snprintf(name, sizeof(name), "%s%.0u", names[i / 4], (unsigned)i % 4);
    return bytes_str(name);
}

static bool
moves_key(const struct key_rules *from, const struct key_rules *to, uint32_t i)
{
    return key_rules_slot(from, 0, key_at(i)) !=
           key_rules_slot(to, 0, key_at(i));
}

/* Nobody would move the keys. */
CASE(rule_plan, a_failed_or_divided_change_leaves_every_key_in_its_slot)
{
    static struct placement placement;
    struct key_rules *rules = &placement.rules;
    struct rule_change *change = &placement.change;
    struct rng rng = {1};

    for (int64_t round = 0; round < 30000; round++) {
        enum rule_verb verb = (enum rule_verb)rng_below(&rng, RULE_RESCUE);
        struct slice_load load = {.keys = 3};
        int64_t wall_ms = round * HOUR_MS / 30;
        struct key_anchor anchor;
        const char *why;

        if (round % 40 == 0) *rules = (struct key_rules){0};
        *change = change_of(verb, names[rng_below(&rng, ARRAY_LEN(names))]);
        if (rng_below(&rng, 4) == 0)
            (void)rule_slices_next(&placement, INT64_MAX, change);
        if (key_rules_are_spreading(rules))
            rule_slices_back_off(rules, wall_ms);
        placement.next = *rules;
        if (rule_plan_apply(&placement.next, change, wall_ms, &why) !=
            RULE_PLAN_CHANGES)
            continue;
        if (rng_below(&rng, 2)) {
            *rules = placement.next;
            continue;
        }
        placement.next = *rules;
        anchor = key_rules_anchor(rules, key_at(rng_below(&rng, KEYS)));
        if (rng_below(&rng, 4) == 0) load.immovable = &anchor;
        if (rng_below(&rng, 2) || !rule_slices_divide(&placement, load, 1))
            rule_plan_back_off(rules, change, wall_ms);
        for (uint32_t i = 0; i < KEYS; i++) {
            if (moves_key(rules, &placement.next, i))
                cr_fatal("round %d moves %s", (int)round, key_at(i).data);
        }
    }
}

CASE(rule_plan, a_slice_takes_its_keys_to_their_final_slots)
{
    for (size_t n = 0; n < 2 * ARRAY_LEN(names) * ARRAY_LEN(names); n++) {
        const char *other = names[n / 2 % ARRAY_LEN(names)];
        const char *ending = names[n / 2 / ARRAY_LEN(names)];
        struct placement placement = {.change = change_of(RULE_DELETE, ending)};
        struct key_rules *rules = &placement.rules, first, last;

        cr_assert(changes(rules, n % 2 ? RULE_ADD : RULE_LEARN, other, 0));
        (void)changes(rules, RULE_ADD, ending, 0);
        first = last = *rules;
        cr_assert(changes(&last, RULE_DELETE, ending, 0));
        cr_assert(
            rule_slices_divide(&placement, (struct slice_load){.keys = 2}, 1));
        cr_assert(changes(rules, RULE_DELETE, ending, 0));
        for (uint32_t i = 0; i < KEYS; i++) {
            if (moves_key(rules,
                          slot_of(key_at(i)) < SLOT_COUNT / 2 ? &last : &first,
                          i))
                cr_fatal("%s, when %s ends beside %s", key_at(i).data, ending,
                         other);
        }
    }
}

CASE(rule_plan, a_key_gets_one_anchor_from_a_spread)
{
    struct placement placement = {.change = change_of(RULE_UNLEARN, "a:")};
    struct slice_load load = {.immovable = &(struct key_anchor){.hash = 1}};

    cr_assert(rule_slices_divide(&placement, load, 1));
    cr_assert(not(rule_slices_divide(&placement, load, 1)));
}
