/*
 * Which prefix a key hashes as, and the encoding of a placement.
 */
#include "base/memory.h"
#include "base/rng.h"
#include "ring/placement.h"
#include "ring/slot.h"
#include "support/case.h"

#include <stdio.h>

static void
put(struct key_rules *rules, const char *prefix, enum key_rule_kind kind)
{
    cr_assert(key_rules_put(rules, bytes_str(prefix), kind, 7));
}

static bool
hashes_as(const struct key_rules *rules, const char *key, const char *text)
{
    return key_rules_slot(rules, 0, bytes_str(key)) == slot_of(bytes_str(text));
}

CASE(key_rules, the_shortest_match_decides_unless_the_key_has_a_tag)
{
    struct key_rules *rules = mem_must_zero(sizeof(*rules));

    put(rules, "a:b:", KEY_RULE_LEARNED);
    put(rules, "bull:*:", KEY_RULE_MANUAL);
    put(rules, "c:", KEY_RULE_EXCLUDED);
    cr_assert(hashes_as(rules, "a:b:c", "a:b:"));
    cr_assert(hashes_as(rules, "a:c", "a:c"));
    cr_assert(hashes_as(rules, "bull:mail:7:lock", "bull:mail:"));
    cr_assert(hashes_as(rules, "bull:mail", "bull:mail"));
    cr_assert(hashes_as(rules, "bull:mail:{t}", "t"));
    cr_assert(hashes_as(rules, "bull:mail:{}", "bull:mail:"));
    cr_assert(hashes_as(rules, "c:1", "c:1"));
    cr_assert(hashes_as(rules, "", ""));
    put(rules, "a:", KEY_RULE_MANUAL);
    put(rules, "bu", KEY_RULE_MANUAL);
    cr_assert(hashes_as(rules, "a:b:c", "a:"));
    cr_assert(hashes_as(rules, "a:c", "a:"));
    cr_assert(hashes_as(rules, "bull:mail:7", "bu"));
    rules->pinned = 1;
    cr_assert(key_rules_slot(rules, 0, BYTES_LIT("{t}")) ==
              slot_of_database(0));
    mem_free(rules);
}

static struct bytes
random_text(struct rng *rng, char text[8], uint32_t least)
{
    size_t size = least + rng_below(rng, 5);

    for (size_t i = 0; i < size; i++)
        text[i] = "ab:\xff"[rng_below(rng, 4)];
    return bytes_of(text, size);
}

CASE(key_rules, the_index_agrees_with_a_search_of_all_rules)
{
    struct key_rules *rules = mem_must_zero(sizeof(*rules));
    struct rng rng = {1};
    char text[8];

    for (uint32_t round = 0; round < 5000; round++) {
        struct bytes key;
        size_t least = 0;

        if (rules->count == 30)
            key_rules_remove(rules, (uint32_t)rng_below(&rng, 30));
        cr_assert(key_rules_put(rules, random_text(&rng, text, 2),
                                (uint8_t)rng_below(&rng, KEY_RULE_KINDS), 0));
        key = random_text(&rng, text, 3);
        for (uint32_t i = rules->count; i-- > 0;) {
            if (key_rule_is_active(&rules->all[i]) &&
                key_rule_covers(key_rule_prefix(&rules->all[i]), key))
                least = rules->all[i].size;
        }
        cr_assert(key_rules_match(rules, key) == least);
        cr_assert(
            slot_may_hold(key_rules_slot(rules, 0, key), SLOT_COUNT, 0, key));
    }
    mem_free(rules);
}

CASE(key_rules, a_full_table_survives_its_encoding_and_takes_no_more)
{
    struct placement *placement = mem_must_zero(sizeof(*placement)), *copy;
    struct buf bytes = {0};
    char prefix[16];

    for (uint32_t i = 0; i < KEY_RULES_MAX; i++) {
        (void)snprintf(prefix, sizeof(prefix), "%u:%s", i,
                       i < KEY_PATTERNS_MAX ? "*:" : "");
        put(&placement->next, prefix, KEY_RULE_MANUAL);
        if (i == KEY_PATTERNS_MAX)
            cr_assert(not(key_rules_put(&placement->next, BYTES_LIT("*:"),
                                        KEY_RULE_MANUAL, 0)));
    }
    cr_assert(not(
        key_rules_put(&placement->next, BYTES_LIT("x"), KEY_RULE_MANUAL, 0)));
    placement->phase = PLACEMENT_HOLDING;
    placement->change.verb = RULE_PIN;
    placement_encode(placement, &bytes);
    copy = placement_decode(buf_bytes(&bytes));
    cr_assert(copy != NULL && copy->next.count == KEY_RULES_MAX);
    cr_assert(hashes_as(&copy->next, "3:q:1", "3:q:"));
    cr_assert(hashes_as(&copy->next, "200:q:1", "200:"));
    cr_assert(placement_decode(bytes_of(bytes.data, bytes.used - 1)) == NULL);
    buf_deinit(&bytes);
    mem_free(copy);
    mem_free(placement);
}
