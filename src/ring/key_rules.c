/*
 * The encoding:
 *
 *     u16 pinned databases | varint count |
 *     each rule, ascending: bytes prefix | u8 kind | varint time
 *
 * That of the spread:
 *
 *     u8 count | each anchor: u64 hash | u16 own slot | u32 size |
 *     bytes prefix | unless that is empty: u8 kind | varint time | u16 done |
 *     u16 step | u8 failures | u8 old anchors | u8 is deleted
 */
#include "ring/key_rules.h"

#include "base/hash.h"
#include "ring/slot.h"

static_assert(KEY_RULES_MAX <= 256 && KEY_RULE_BYTES <= 255, "see uint8_t");

bool
key_rule_is_pattern(struct bytes prefix)
{
    return prefix.size > 0 && memchr(prefix.data, '*', prefix.size) != NULL;
}

const char *
key_rule_check(struct bytes prefix)
{
    if (prefix.size == 0 || prefix.size > KEY_RULE_BYTES)
        return "a prefix must have 1 to 128 bytes";
    for (size_t i = 0; i < prefix.size; i++) {
        if (prefix.data[i] == '*' &&
            (i + 1 == prefix.size || prefix.data[i + 1] == '*'))
            return "a * must be followed by a delimiter, as in bull:*:";
    }
    return NULL;
}

bool
key_rule_covers(struct bytes prefix, struct bytes key)
{
    return key.size >= prefix.size &&
           bytes_equal(prefix, bytes_of(key.data, prefix.size));
}

/* ---- Matching ---- */

size_t
key_rule_match(const struct key_rule *rule, struct bytes key)
{
    struct bytes pattern = key_rule_prefix(rule);
    size_t at = 0;

    for (size_t i = 0; i < pattern.size; i++) {
        if (pattern.data[i] == '*') {
            while (at < key.size && key.data[at] != pattern.data[i + 1])
                at++;
        } else if (at == key.size || key.data[at++] != pattern.data[i]) {
            return 0;
        }
    }
    return at;
}

/* Only the last literal that is not above the key can be its prefix. */
static size_t
match_literals(const struct key_rules *rules, struct bytes key)
{
    uint32_t low = 0, high = rules->literal_count;
    struct bytes last = {0};

    while (low < high) {
        uint32_t middle = (low + high) / 2;
        struct bytes prefix =
            key_rule_prefix(&rules->all[rules->literals[middle]]);

        if (bytes_compare(prefix, key) <= 0) {
            last = prefix;
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return key_rule_covers(last, key) ? last.size : 0;
}

static bool
is_exception(const struct key_rules *rules, struct bytes prefix)
{
    const struct key_rule *rule = key_rules_find(rules, prefix);

    return rule != NULL && !key_rule_is_active(rule) &&
           !key_rule_is_pattern(prefix);
}

size_t
key_rules_match(const struct key_rules *rules, struct bytes key)
{
    uint8_t first = key.size > 0 ? (uint8_t)key.data[0] : 0;
    size_t least;

    if (!(rules->first_bytes[first / 64] >> first % 64 & 1)) return 0;
    least = match_literals(rules, key);
    for (uint32_t i = 0; i < rules->pattern_count; i++) {
        const struct key_rule *rule = &rules->all[rules->patterns[i]];
        size_t size = key_rule_match(rule, key);

        if (size > 0 && (least == 0 || size < least) &&
            (rule->kind == KEY_RULE_MANUAL ||
             !is_exception(rules, bytes_of(key.data, size))))
            least = size;
    }
    return least;
}

const struct key_rule *
key_rules_find_pattern(const struct key_rules *rules, struct bytes prefix)
{
    for (uint32_t i = 0; i < rules->pattern_count; i++) {
        const struct key_rule *rule = &rules->all[rules->patterns[i]];

        if (key_rule_is_learned(rule) &&
            key_rule_match(rule, prefix) == prefix.size)
            return rule;
    }
    return NULL;
}

/* Return the position of the first rule that is not below the prefix. */
static uint32_t
position_of(const struct key_rules *rules, struct bytes prefix)
{
    uint32_t low = 0, high = rules->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (bytes_compare(key_rule_prefix(&rules->all[middle]), prefix) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The index lacks the literals that begin with another. */
static size_t
match_literals_under(const struct key_rules *rules, struct bytes outer,
                     struct bytes key)
{
    for (uint32_t i = position_of(rules, outer) + 1; i < rules->count; i++) {
        struct bytes prefix = key_rule_prefix(&rules->all[i]);

        if (!key_rule_covers(outer, prefix)) break;
        if (key_rule_is_active(&rules->all[i]) &&
            key_rule_covers(prefix, key) && !key_rule_is_pattern(prefix))
            return prefix.size;
    }
    return 0;
}

/* As key_rules_match(), once the ending rule's entry is inactive. */
static size_t
match_after_spread(const struct key_rules *rules, struct bytes key)
{
    struct bytes ending = key_rule_prefix(&rules->spread.rule);
    size_t least = match_literals(rules, key);
    size_t ended = key_rule_covers(ending, key) && !key_rule_is_pattern(ending)
                       ? ending.size
                       : 0;

    if (least > 0 && least == ended)
        least = match_literals_under(rules, ending, key);
    for (uint32_t i = 0; i < rules->pattern_count; i++) {
        const struct key_rule *rule = &rules->all[rules->patterns[i]];
        size_t size = key_rule_match(rule, key);

        if (size == 0 || (least > 0 && size >= least) ||
            bytes_equal(key_rule_prefix(rule), ending))
            continue;
        if (rule->kind == KEY_RULE_MANUAL ||
            (size != ended && !is_exception(rules, bytes_of(key.data, size))))
            least = size;
    }
    return least;
}

/* Return how many bytes are hashed of a key whose own slot is `own`. */
static size_t
hashed_size(const struct key_rules *rules, struct bytes key, uint32_t own)
{
    size_t size = key_rules_match(rules, key);

    if (size > 0 && own < rules->spread.done)
        size = match_after_spread(rules, key);
    if (size > 0) return size;
    for (uint32_t i = rules->anchor_count; i-- > 0;) {
        const struct key_anchor *anchor = &rules->anchors[i];

        if (anchor->own_slot == own && anchor->hash == hash_plain(key))
            return min_u64(max_u64(anchor->size, 1), key.size);
    }
    return key.size;
}

struct key_anchor
key_rules_anchor(const struct key_rules *rules, struct bytes key)
{
    uint16_t own = (uint16_t)slot_of(key);

    return (struct key_anchor){hash_plain(key),
                               (uint32_t)hashed_size(rules, key, own), own};
}

static NOINLINE uint32_t
spread_slot(const struct key_rules *rules, struct bytes key)
{
    uint32_t own = slot_crc16(key) % SLOT_COUNT;
    size_t size = hashed_size(rules, key, own);

    return size == key.size ? own
                            : slot_crc16(bytes_of(key.data, size)) % SLOT_COUNT;
}

uint32_t
key_rules_slot(const struct key_rules *rules, uint32_t db, struct bytes key)
{
    struct bytes hashed;
    size_t size;

    if (UNLIKELY(slot_db_is_pinned(rules->pinned, db)))
        return slot_of_database(db);
    hashed = slot_tag(key);
    if (UNLIKELY(rules->spread.done + rules->anchor_count > 0) &&
        hashed.size == key.size)
        return spread_slot(rules, key);
    if (hashed.size == key.size && (size = key_rules_match(rules, key)) > 0)
        hashed.size = size;
    return slot_crc16(hashed) % SLOT_COUNT;
}

/* ---- Editing ---- */

static void
build_index(struct key_rules *rules)
{
    struct bytes last = {0};

    rules->literal_count = rules->pattern_count = 0;
    memset(rules->first_bytes, 0, sizeof(rules->first_bytes));
    for (uint32_t i = 0; i < rules->count; i++) {
        struct bytes prefix = key_rule_prefix(&rules->all[i]);
        uint8_t first = (uint8_t)prefix.data[0];

        if (!key_rule_is_active(&rules->all[i])) continue;
        rules->first_bytes[first / 64] |= UINT64_C(1) << first % 64;
        if (first == '*')
            memset(rules->first_bytes, 0xff, sizeof(rules->first_bytes));
        if (key_rule_is_pattern(prefix)) {
            rules->patterns[rules->pattern_count++] = (uint8_t)i;
        } else if (last.size == 0 || !key_rule_covers(last, prefix)) {
            rules->literals[rules->literal_count++] = (uint8_t)i;
            last = prefix;
        }
    }
}

const struct key_rule *
key_rules_find(const struct key_rules *rules, struct bytes prefix)
{
    uint32_t at = position_of(rules, prefix);

    return at < rules->count &&
                   bytes_equal(key_rule_prefix(&rules->all[at]), prefix)
               ? &rules->all[at]
               : NULL;
}

static struct key_rule
make_rule(struct bytes prefix, uint8_t kind, int64_t since_ms)
{
    struct key_rule rule = {since_ms, kind, (uint8_t)prefix.size, {0}};

    ASSERT(key_rule_check(prefix) == NULL);
    memcpy(rule.prefix, prefix.data, prefix.size);
    return rule;
}

bool
key_rules_put(struct key_rules *rules, struct bytes prefix,
              enum key_rule_kind kind, int64_t since_ms)
{
    uint32_t at = position_of(rules, prefix);
    const struct key_rule *old = key_rules_find(rules, prefix);
    struct key_rule rule = make_rule(prefix, (uint8_t)kind, since_ms);

    if (key_rule_is_pattern(prefix) && key_rule_is_active(&rule) &&
        (old == NULL || !key_rule_is_active(old)) &&
        rules->pattern_count == KEY_PATTERNS_MAX)
        return false;
    if (old == NULL) {
        if (rules->count == KEY_RULES_MAX) return false;
        memmove(rules->all + at + 1, rules->all + at,
                (rules->count++ - at) * sizeof(*rules->all));
    }
    rules->all[at] = rule;
    build_index(rules);
    return true;
}

void
key_rules_remove(struct key_rules *rules, uint32_t at)
{
    ASSERT(at < rules->count);
    memmove(rules->all + at, rules->all + at + 1,
            (--rules->count - at) * sizeof(*rules->all));
    build_index(rules);
}

/* ---- Encoding ---- */

void
key_rules_encode(const struct key_rules *rules, struct buf *out)
{
    wire_put_u16(out, (uint16_t)rules->pinned);
    wire_put_varint(out, rules->count);
    for (uint32_t i = 0; i < rules->count; i++) {
        wire_put_bytes(out, key_rule_prefix(&rules->all[i]));
        wire_put_u8(out, rules->all[i].kind);
        wire_put_varint(out, (uint64_t)rules->all[i].since_ms);
    }
}

void
key_rules_decode(struct wire_reader *reader, struct key_rules *rules)
{
    struct bytes last = BYTES_LIT("");
    uint32_t patterns = 0;
    uint64_t count;

    rules->pinned = wire_u16(reader);
    count = wire_varint(reader);
    while (rules->count < count && !reader->is_bad) {
        struct bytes prefix = wire_bytes(reader);
        uint8_t kind = wire_u8(reader);
        uint64_t since_ms = wire_varint(reader);

        if (reader->is_bad || count > KEY_RULES_MAX || kind >= KEY_RULE_KINDS ||
            since_ms >> 62 != 0 || key_rule_check(prefix) != NULL ||
            bytes_compare(last, prefix) >= 0 ||
            (key_rule_is_pattern(prefix) && kind < KEY_RULE_EXCLUDED &&
             ++patterns > KEY_PATTERNS_MAX)) {
            reader->is_bad = true;
        } else {
            rules->all[rules->count++] =
                make_rule(prefix, kind, (int64_t)since_ms);
            last = prefix;
        }
    }
    build_index(rules);
}

void
key_anchor_encode(struct key_anchor anchor, struct buf *out)
{
    wire_put_u64(out, anchor.hash);
    wire_put_u16(out, anchor.own_slot);
    wire_put_u32(out, anchor.size);
}

struct key_anchor
key_anchor_decode(struct wire_reader *reader)
{
    struct key_anchor anchor = {.hash = wire_u64(reader)};

    anchor.own_slot = wire_u16(reader);
    anchor.size = wire_u32(reader);
    reader->is_bad |= anchor.own_slot >= SLOT_COUNT;
    return anchor;
}

void
key_rules_encode_spread(const struct key_rules *rules, struct buf *out)
{
    const struct key_spread *spread = &rules->spread;

    wire_put_u8(out, (uint8_t)rules->anchor_count);
    for (uint32_t i = 0; i < rules->anchor_count; i++)
        key_anchor_encode(rules->anchors[i], out);
    wire_put_bytes(out, key_rule_prefix(&spread->rule));
    if (!key_rules_are_spreading(rules)) return;
    wire_put_u8(out, spread->rule.kind);
    wire_put_varint(out, (uint64_t)spread->rule.since_ms);
    wire_put_u16(out, spread->done);
    wire_put_u16(out, spread->step);
    wire_put_u8(out, spread->failures);
    wire_put_u8(out, spread->old_anchors);
    wire_put_u8(out, spread->is_deleted);
}

void
key_rules_decode_spread(struct wire_reader *reader, struct key_rules *rules)
{
    struct key_spread *spread = &rules->spread;
    uint8_t count = wire_u8(reader), kind;
    struct bytes prefix;
    uint64_t since_ms;

    reader->is_bad |= count > KEY_ANCHORS_MAX;
    while (rules->anchor_count < count && !reader->is_bad)
        rules->anchors[rules->anchor_count++] = key_anchor_decode(reader);
    prefix = wire_bytes(reader);
    if (prefix.size == 0) return;
    kind = wire_u8(reader);
    since_ms = wire_varint(reader);
    spread->done = wire_u16(reader);
    spread->step = wire_u16(reader);
    spread->failures = wire_u8(reader);
    spread->old_anchors = wire_u8(reader);
    spread->is_deleted = wire_u8(reader) != 0;
    reader->is_bad |= kind >= KEY_RULE_KINDS || since_ms >> 62 != 0 ||
                      key_rule_check(prefix) != NULL ||
                      spread->done >= SLOT_COUNT || spread->step == 0 ||
                      spread->old_anchors > count;
    if (!reader->is_bad)
        spread->rule = make_rule(prefix, kind, (int64_t)since_ms);
}
