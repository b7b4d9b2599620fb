#include "cluster/topology/key_rules/learning.h"

#include "base/rng.h"
#include "support/case.h"

#include <stdio.h>

static uint64_t ordered = UINT64_MAX; /* the keys that are lists */

/* Run transactions on the keys, in which @ stands for one of `tenants` numbers
 * and % for a new one. Return the first rule, which is empty without any. */
static struct key_rule
learned(uint64_t seed, uint32_t tenants, const char *names)
{
    struct learning *learning = learning_new();
    struct rule_change change = {0};
    struct rng rng = {seed};

    for (uint32_t i = 0; i < 1500 && !learning_take(learning, 1, &change);
         i++) {
        uint32_t tenant = (uint32_t)rng_below(&rng, tenants), count = 0;
        struct store_key keys[4] = {0};
        char text[256] = "", *end = text, *rest;

        for (const char *at = names; *at != '\0'; at++) {
            if (*at == '@' || *at == '%') {
                end += snprintf(end, 11, "%u",
                                *at == '@' ? tenant : (uint32_t)rng_next(&rng));
            } else {
                *end++ = *at;
            }
        }
        for (char *name = strtok_r(text, " ", &rest); name != NULL;
             name = strtok_r(NULL, " ", &rest))
            keys[count++].name = bytes_str(name);
        learning_note(learning, keys, count, ordered, 1);
    }
    learning_free(learning);
    return change.rule;
}

static void
learns(uint32_t tenants, const char *names, const char *prefix)
{
    struct key_rule rule = learned(1, tenants, names);

    cr_assert_str_eq(rule.prefix, prefix, "%s: %s", names, rule.prefix);
}

CASE(learning, hot_keys_are_counted_whatever_their_hashes)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        cr_assert(learned(seed, 1, "q:a q:%").kind == KEY_RULE_TENTATIVE);
        cr_assert(learned(seed, 1, "q:a q:b q:%").kind == KEY_RULE_LEARNED);
        cr_assert(learned(seed, 1, "q:a q:b q:c q:%").kind == KEY_RULE_LEARNED);
    }
}

CASE(learning, many_queues_share_a_pattern)
{
    learns(1, "bull:t@:id bull:t@:wait bull:t@:%", "bull:t0:");
    learns(400, "bull:t@:id bull:t@:wait bull:t@:%", "bull:*:");
    learns(400, "bull:@-a.@:id bull:@-a.@:wait", "bull:*:");
    learns(400, "q/@/mail/id q/@/mail/wait", "q/*/mail/");
    learns(400, "t@:mail:id t@:mail:wait", "*:mail:");
    learns(400, "t@:id t@:wait", "");
}

CASE(learning, a_word_needs_no_delimiter)
{
    learns(1, "queues queue:default", "queue");
    learns(1, "unacked unacked_index", "unacked");
    learns(1, "user1 user2", "");
    learns(1, "user1 user12", "");
}

CASE(learning, a_cache_gets_no_rule)
{
    learns(400, "cache:@:% cache:@:%", "");
    learns(400, "cache:@:count cache:@:%", "");
    learns(100000, "user:@:name user:@:mail", "");
    learns(1, "users user:%", "");
}

CASE(learning, a_hot_key_must_be_a_list_sorted_set_or_stream)
{
    ordered = 1 << 2;
    learns(1, "shop:tags shop:all shop:%", "");
    learns(1, "q:id q:% q:wait", "q:");
}
