#include "coord/learning.h"

#include "base/rng.h"
#include "support/case.h"

/* Each transaction has `hot` keys in common with the others, and one more. */
static enum key_rule_kind
kind_learned(uint64_t seed, uint32_t hot)
{
    struct learning *learning = learning_new();
    struct store_key keys[4] = {0};
    struct rng rng = {seed};
    struct rule_change change;

    for (uint32_t i = 0; i <= hot; i++) {
        keys[i].name = BYTES_LIT("queue:key");
        keys[i].hash = rng_next(&rng);
    }
    for (uint32_t i = 0; i < 40; i++) {
        keys[hot].hash = rng_next(&rng);
        learning_note(learning, keys, hot + 1, 1);
    }
    cr_assert(learning_take(learning, 2, &change));
    cr_assert(bytes_equal(key_rule_prefix(&change.rule), BYTES_LIT("queue:")));
    learning_free(learning);
    return change.rule.kind;
}

CASE(learning, hot_keys_are_counted_whatever_their_hashes)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        cr_assert(kind_learned(seed, 1) == KEY_RULE_TENTATIVE);
        cr_assert(kind_learned(seed, 2) == KEY_RULE_LEARNED);
        cr_assert(kind_learned(seed, 3) == KEY_RULE_LEARNED);
    }
}
