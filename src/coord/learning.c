/*
 * Prefixes are counted in a small direct-mapped table. One that finds another
 * in its cell lowers that count, and takes the cell at zero. So frequent ones
 * stay, as in Boyer and Moore's majority vote. Keys use Misra and Gries's
 * variant.
 */
#include "coord/learning.h"

#include "base/hash.h"
#include "base/memory.h"
#include "ring/slot.h"

#include <stdio.h>

enum {
    CANDIDATES = 128,
    KEY_CELLS = 32,
    KEYS_COUNTED = 64, /* of one transaction */
    WINDOW_MS = 5000,
    TRANSACTIONS_LEAST = 40, /* in a window */
    HOT_SHARE = 4,           /* a hot key is in a quarter of them */
};

struct candidate {
    struct key_rule rule;
    int64_t since_ms;
    uint32_t votes, transactions;
    struct {
        uint64_t hash;
        uint32_t count;
    } keys[KEY_CELLS];
};

struct learning {
    struct candidate candidates[CANDIDATES];
    uint32_t next; /* where learning_take() looks first */
};

struct learning *
learning_new(void)
{
    return mem_must_zero(sizeof(struct learning));
}

void
learning_free(struct learning *learning)
{
    mem_free(learning);
}

static bool
is_delimiter(char byte)
{
    return byte != '\0' && strchr(":/.|_-#", byte) != NULL;
}

/* No rule can place a key with a hash tag. */
static struct bytes
common_prefix(const struct store_key *keys, uint32_t count)
{
    struct bytes prefix = keys[0].name;

    prefix.size = min_u64(prefix.size, KEY_RULE_BYTES);
    for (uint32_t i = 0; i < count && prefix.size > 0; i++) {
        struct bytes name = keys[i].name;
        size_t same = 0;

        while (same < min_u64(prefix.size, name.size) &&
               name.data[same] == prefix.data[same] && name.data[same] != '*')
            same++;
        prefix.size = slot_tag(name).size == name.size ? same : 0;
    }
    while (prefix.size > 0 && !is_delimiter(prefix.data[prefix.size - 1]))
        prefix.size--;
    return prefix;
}

static void
count_key(struct candidate *candidate, uint64_t hash)
{
    size_t at = KEY_CELLS;

    for (size_t i = 0; i < KEY_CELLS; i++) {
        if (candidate->keys[i].count == 0) {
            at = i;
        } else if (candidate->keys[i].hash == hash) {
            at = i;
            break;
        }
    }
    if (at < KEY_CELLS) {
        candidate->keys[at].hash = hash;
        candidate->keys[at].count++;
        return;
    }
    for (size_t i = 0; i < KEY_CELLS; i++)
        candidate->keys[i].count--;
}

void
learning_note(struct learning *learning, const struct store_key *keys,
              uint32_t count, int64_t now_ms)
{
    struct bytes prefix = common_prefix(keys, count);
    struct candidate *candidate;

    if (prefix.size == 0) return;
    candidate = &learning->candidates[hash_plain(prefix) % CANDIDATES];
    if (candidate->votes == 0 || now_ms - candidate->since_ms > WINDOW_MS) {
        *candidate = (struct candidate){.rule.size = (uint8_t)prefix.size,
                                        .since_ms = now_ms};
        memcpy(candidate->rule.prefix, prefix.data, prefix.size);
    } else if (!bytes_equal(key_rule_prefix(&candidate->rule), prefix)) {
        candidate->votes--;
        return;
    }
    candidate->votes++;
    candidate->transactions++;
    for (uint32_t i = 0; i < count && i < KEYS_COUNTED; i++)
        count_key(candidate, keys[i].hash);
}

static uint32_t
count_hot_keys(const struct candidate *candidate)
{
    uint32_t hot = 0;

    for (uint32_t i = 0; i < KEY_CELLS; i++)
        hot += candidate->keys[i].count >= candidate->transactions / HOT_SHARE;
    return hot;
}

bool
learning_take(struct learning *learning, int64_t now_ms,
              struct rule_change *change)
{
    for (uint32_t i = 0; i < CANDIDATES; i++) {
        struct candidate *candidate =
            &learning->candidates[learning->next++ % CANDIDATES];
        int64_t age_ms = now_ms - candidate->since_ms;
        uint32_t hot;

        if (candidate->votes == 0 || age_ms > WINDOW_MS ||
            candidate->transactions < TRANSACTIONS_LEAST ||
            (hot = count_hot_keys(candidate)) == 0)
            continue;
        *change =
            (struct rule_change){.verb = RULE_LEARN, .rule = candidate->rule};
        change->rule.kind = hot > 1 ? KEY_RULE_LEARNED : KEY_RULE_TENTATIVE;
        (void)snprintf(change->reason, sizeof(change->reason),
                       "%u transactions across replica sets in %lld ms kept "
                       "meeting on %u of its keys",
                       candidate->transactions, (long long)age_ms, hot);
        candidate->votes = 0;
        return true;
    }
    return false;
}
