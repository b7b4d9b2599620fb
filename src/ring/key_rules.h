/*
 * key_rules.h - co-location rules, which put keys with a prefix into one slot.
 *
 * A key without a hash tag hashes as its shortest prefix that a rule matches.
 * In a rule, `*` stands for the bytes up to the next one that the rule names,
 * so `bull:*:` matches `bull:mail:` in `bull:mail:7`. A pinned database has
 * one slot for all its keys, tagged or not.
 *
 * A learned pattern has exceptions: it does not match a prefix that has an
 * inactive entry.
 *
 * A large rule ends in slices. A slice is a range of the slots
 * that its keys would have without it.
 */
#ifndef RING_KEY_RULES_H
#define RING_KEY_RULES_H

#include "bus/wire.h"

enum { KEY_RULES_MAX = 256, KEY_PATTERNS_MAX = 16, KEY_RULE_BYTES = 128 };
enum { KEY_ANCHORS_MAX = 64 };

/* Layouts store these numbers. */
enum key_rule_kind {
    KEY_RULE_MANUAL,
    KEY_RULE_LEARNED,
    KEY_RULE_TENTATIVE, /* learned from a single hot key, as a cache may have */
    KEY_RULE_OUTGROWN,  /* learned and too large, but it could not be undone */
    /* These three are inactive. They keep a prefix from being learned. */
    KEY_RULE_EXCLUDED,
    KEY_RULE_TOO_LARGE,
    KEY_RULE_CACHE, /* too large for a tentative rule */
    KEY_RULE_KINDS
};

struct key_rule {
    int64_t since_ms; /* wall time */
    uint8_t kind, size;
    char prefix[KEY_RULE_BYTES];
};

/* The rule that is ending in slices. */
struct key_spread {
    struct key_rule rule; /* size 0: none. since_ms is when it may go on. */
    uint16_t done;        /* the keys of lower slots have left the rule */
    uint16_t step;        /* slots in the next slice */
    uint8_t failures;     /* in a row */
    uint8_t old_anchors;  /* the last slice releases this many */
    bool is_deleted;      /* by an operator */
};

/* A key that was too large to move when its rule ended, and has kept its slot.
 */
struct key_anchor {
    uint64_t hash; /* hash_plain() of its name */
    uint32_t size; /* of the prefix that it hashes as */
    uint16_t own_slot;
};

/* Zeroed memory has no rules. */
struct key_rules {
    uint32_t pinned; /* a bit for each database */
    uint32_t count;
    struct key_rule all[KEY_RULES_MAX]; /* ascending by prefix */
    struct key_spread spread;
    uint32_t anchor_count;
    struct key_anchor anchors[KEY_ANCHORS_MAX]; /* the oldest first */

    /* An index of the rules that place keys. No literal begins with another. */
    uint32_t literal_count, pattern_count;
    uint8_t literals[KEY_RULES_MAX], patterns[KEY_PATTERNS_MAX];
    uint64_t first_bytes[4]; /* bitmap */
};

static inline struct bytes
key_rule_prefix(const struct key_rule *rule)
{
    return bytes_of(rule->prefix, rule->size);
}

static inline bool
key_rule_is_active(const struct key_rule *rule)
{
    return rule->kind < KEY_RULE_EXCLUDED;
}

static inline bool
key_rule_is_learned(const struct key_rule *rule)
{
    return rule->kind != KEY_RULE_MANUAL && key_rule_is_active(rule);
}

static inline bool
key_rules_are_spreading(const struct key_rules *rules)
{
    return rules->spread.rule.size > 0;
}

/* Return why the text cannot be a rule, or NULL. */
const char *key_rule_check(struct bytes prefix);
bool key_rule_is_pattern(struct bytes prefix);
/* Return true if `key` begins with `prefix`, taken literally. */
bool key_rule_covers(struct bytes prefix, struct bytes key);
/* Return the length of the key's prefix that this rule matches, or 0. */
size_t key_rule_match(const struct key_rule *rule, struct bytes key);

/* Return the length of the prefix that the key hashes as, or 0. Ignores tags,
 * slices and anchors. */
size_t key_rules_match(const struct key_rules *rules, struct bytes key);
/* 0 .. SLOT_COUNT - 1 */
uint32_t key_rules_slot(const struct key_rules *rules, uint32_t db,
                        struct bytes key);

/* Return the anchor that keeps a key without a tag in its present slot. */
struct key_anchor key_rules_anchor(const struct key_rules *rules,
                                   struct bytes key);

/* Return NULL if no rule has exactly this text. */
const struct key_rule *key_rules_find(const struct key_rules *rules,
                                      struct bytes prefix);
/* Return a learned pattern that matches all of `prefix`, or NULL. Ignores
 * exceptions. */
const struct key_rule *key_rules_find_pattern(const struct key_rules *rules,
                                              struct bytes prefix);
/* Add or replace a rule that has passed key_rule_check(). Return false if the
 * table is full. */
WARN_UNUSED bool key_rules_put(struct key_rules *rules, struct bytes prefix,
                               enum key_rule_kind kind, int64_t since_ms);
void key_rules_remove(struct key_rules *rules, uint32_t at);

void key_rules_encode(const struct key_rules *rules, struct buf *out);
/* `rules` must be zeroed. Marks the reader bad if the bytes are malformed. */
void key_rules_decode(struct wire_reader *reader, struct key_rules *rules);
/* The same for the spread and the anchors. */
void key_rules_encode_spread(const struct key_rules *rules, struct buf *out);
void key_rules_decode_spread(struct wire_reader *reader,
                             struct key_rules *rules);
void key_anchor_encode(struct key_anchor anchor, struct buf *out);
struct key_anchor key_anchor_decode(struct wire_reader *reader);

#endif
