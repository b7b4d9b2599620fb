/*
 * Prefixes are counted in a small direct-mapped table. One that finds another
 * in its cell lowers that count, and takes the cell at zero. So frequent ones
 * stay, as in Boyer and Moore's majority vote. Keys use Misra and Gries's
 * variant. Patterns have a table for each position of the star, so that one
 * transaction's candidates never compete.
 */
#include "cluster/topology/key_rules/learning.h"

#include "base/hash.h"
#include "base/memory.h"
#include "ring/slot.h"

#include <stdio.h>

enum {
    LITERALS = 128,
    STAR_POSITIONS = 4,
    PATTERNS = 16, /* for each position */
    CANDIDATES = LITERALS + STAR_POSITIONS * PATTERNS,
    KEY_CELLS = 32,
    KEYS_COUNTED = 64, /* of one transaction */
    WINDOW_MS = 5000,
    TRANSACTIONS_LEAST = 40, /* in a window */
    HOT_SHARE = 4,           /* a hot key is in a quarter of them */
    WORD_LEAST = 4,          /* bytes */
    PATTERN_WINDOW_MS = 60 * 1000,
    QUEUE_CELLS = 64,
    QUEUES_LEAST = 8, /* for a pattern, */
    QUEUE_USES = 4,   /* each with this many transactions */
};

struct candidate {
    struct key_rule rule;
    int64_t since_ms, until_ms;
    uint32_t votes, transactions;
    struct {
        uint64_t hash;
        uint32_t count;
        bool is_ordered;
    } keys[KEY_CELLS];
    /* Of a pattern: the first prefix that it has matched in each cell. */
    struct {
        uint32_t hash, uses;
    } queues[QUEUE_CELLS];
    uint32_t recurring; /* of those, with QUEUE_USES */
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

bool
learning_is_guess(const struct key_rule *rule)
{
    return key_rule_is_pattern(key_rule_prefix(rule)) ||
           !is_delimiter(rule->prefix[rule->size - 1]);
}

/* Return true if the common prefix is the whole first word of a key. */
static bool
is_word(struct bytes prefix, const struct store_key *keys, uint32_t count)
{
    if (prefix.size < WORD_LEAST ||
        (uint8_t)((prefix.data[prefix.size - 1] | 0x20) - 'a') > 'z' - 'a')
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (keys[i].name.size == prefix.size ||
            is_delimiter(keys[i].name.data[prefix.size]))
            return true;
    }
    return false;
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
    for (size_t size = prefix.size; size > 0; size--) {
        if (is_delimiter(prefix.data[size - 1]))
            return bytes_of(prefix.data, size);
    }
    return is_word(prefix, keys, count) ? prefix : BYTES_LIT("");
}

static void
count_key(struct candidate *candidate, uint64_t hash, bool is_ordered)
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
        if (is_ordered || candidate->keys[at].hash != hash)
            candidate->keys[at].is_ordered = is_ordered;
        candidate->keys[at].hash = hash;
        candidate->keys[at].count++;
        return;
    }
    for (size_t i = 0; i < KEY_CELLS; i++)
        candidate->keys[i].count--;
}

struct transaction {
    struct bytes prefix;
    uint64_t suffixes[KEYS_COUNTED]; /* hashes */
    uint64_t ordered;
    uint32_t count;
    int64_t now_ms;
};

/* Return false if another rule keeps the cell. */
static bool
vote(struct candidate *candidate, struct bytes rule, int64_t window_ms,
     const struct transaction *seen)
{
    if (candidate->votes == 0 || seen->now_ms > candidate->until_ms) {
        *candidate = (struct candidate){.rule.size = (uint8_t)rule.size,
                                        .since_ms = seen->now_ms,
                                        .until_ms = seen->now_ms + window_ms};
        memcpy(candidate->rule.prefix, rule.data, rule.size);
    } else if (!bytes_equal(key_rule_prefix(&candidate->rule), rule)) {
        candidate->votes--;
        return false;
    }
    candidate->votes++;
    candidate->transactions++;
    for (uint32_t i = 0; i < seen->count; i++)
        count_key(candidate, seen->suffixes[i], seen->ordered >> i & 1);
    return true;
}

static void
count_queue(struct candidate *candidate, uint64_t hash)
{
    size_t at = (hash >> 32) % QUEUE_CELLS;

    if (candidate->queues[at].uses == 0)
        candidate->queues[at].hash = (uint32_t)hash;
    if (candidate->queues[at].hash == (uint32_t)hash)
        candidate->recurring += ++candidate->queues[at].uses == QUEUE_USES;
}

/* Vote for the prefix with a star in place of the bytes from `start` to `end`.
 */
static void
note_pattern(struct candidate table[PATTERNS], const struct transaction *seen,
             size_t start, size_t end)
{
    struct bytes prefix = seen->prefix, pattern;
    char text[KEY_RULE_BYTES];
    struct candidate *candidate;

    memcpy(text, prefix.data, start);
    text[start] = '*';
    memcpy(text + start + 1, prefix.data + end, prefix.size - end);
    pattern = bytes_of(text, start + 1 + prefix.size - end);
    /* A cell that a refused pattern keeps must not block another for ever. */
    candidate = &table[hash_mix(hash_plain(pattern),
                                (uint64_t)seen->now_ms / PATTERN_WINDOW_MS) %
                       PATTERNS];
    if (vote(candidate, pattern, PATTERN_WINDOW_MS, seen))
        count_queue(candidate, hash_plain(prefix));
}

/* Only the last delimiter separates segments: a tenant's name may contain the
 * others. A prefix of one segment has no pattern, which would match any key. */
static void
note_patterns(struct learning *learning, const struct transaction *seen)
{
    struct bytes prefix = seen->prefix;
    char delimiter = prefix.data[prefix.size - 1];
    size_t start = 0, table = LITERALS;

    if (!is_delimiter(delimiter)) return;
    for (size_t end = 0; end < prefix.size && table < CANDIDATES; end++) {
        if (prefix.data[end] != delimiter) continue;
        if (end > start && end - start + 1 < prefix.size) {
            note_pattern(&learning->candidates[table], seen, start, end);
            table += PATTERNS;
        }
        start = end + 1;
    }
}

void
learning_note(struct learning *learning, const struct store_key *keys,
              uint32_t count, uint64_t ordered, int64_t now_ms)
{
    struct bytes prefix = common_prefix(keys, count);
    struct transaction seen = {
        .prefix = prefix, .ordered = ordered, .now_ms = now_ms};

    if (prefix.size == 0) return;
    for (; seen.count < count && seen.count < KEYS_COUNTED; seen.count++) {
        struct bytes name = keys[seen.count].name;

        seen.suffixes[seen.count] = hash_plain(
            bytes_of(name.data + prefix.size, name.size - prefix.size));
    }
    (void)vote(&learning->candidates[hash_plain(prefix) % LITERALS], prefix,
               WINDOW_MS, &seen);
    note_patterns(learning, &seen);
}

/* Return 0 unless one of them is a list, sorted set or stream. */
static uint32_t
count_hot_keys(const struct candidate *candidate)
{
    bool has_ordered = false;
    uint32_t hot = 0;

    for (uint32_t i = 0; i < KEY_CELLS; i++) {
        if (candidate->keys[i].count < candidate->transactions / HOT_SHARE)
            continue;
        has_ordered |= candidate->keys[i].is_ordered;
        hot++;
    }
    return has_ordered ? hot : 0;
}

static bool
has_qualified(const struct candidate *candidate, int64_t now_ms)
{
    if (candidate->votes == 0 || now_ms > candidate->until_ms ||
        candidate->transactions < TRANSACTIONS_LEAST)
        return false;
    if (key_rule_is_pattern(key_rule_prefix(&candidate->rule)) &&
        candidate->recurring < QUEUES_LEAST)
        return false;
    return count_hot_keys(candidate) >=
           (learning_is_guess(&candidate->rule) ? 2U : 1U);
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

        if (!has_qualified(candidate, now_ms)) continue;
        hot = count_hot_keys(candidate);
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
