/*
 * The table is sorted by length, the longest first: the first name that fits is
 * the longest one. Keys that no name can fit are found by their first byte;
 * else there are at most 64 short comparisons.
 */
#include "redis/command/prefix.h"

#include "config/policy_name.h"

#include <stdio.h>
#include <string.h>

/* ---- quorums ---- */

/* "1" .. "8"; else 0. */
static uint8_t
quorum_parse_count(struct bytes word)
{
    if (word.size != 1 || word.data[0] < '1' ||
        word.data[0] > '0' + QUORUM_MOST) {
        return 0;
    }
    return (uint8_t)(word.data[0] - '0');
}

const char *
quorum_mode_name(enum quorum_mode mode)
{
    return mode == MODE_STRICT ? "strict" : "sloppy";
}

const char *
quorum_scope_name(enum quorum_scope scope)
{
    return scope == SCOPE_EACH    ? "each"
           : scope == SCOPE_LOCAL ? "local"
                                  : "all";
}

/* ---- the table ---- */

static bool
rule_is(const struct prefix_rule *a, const struct prefix_rule *b)
{
    return a->copies == b->copies && a->quorum.r == b->quorum.r &&
           a->quorum.w == b->quorum.w && a->quorum.mode == b->quorum.mode &&
           a->quorum.scope == b->quorum.scope && a->conflict == b->conflict &&
           a->compression == b->compression &&
           a->conditional == b->conditional &&
           bytes_equal(bytes_of(a->name, a->size), bytes_of(b->name, b->size));
}

bool
prefixes_equal(const struct prefixes *a, const struct prefixes *b)
{
    uint32_t i;

    if (a->count != b->count) return false;
    for (i = 0; i < a->count; i++) {
        if (!rule_is(&a->rules[i], &b->rules[i])) return false;
    }
    return true;
}

const struct prefix_rule *
prefixes_find(const struct prefixes *prefixes, struct bytes key)
{
    uint8_t first = key.size > 0 ? (uint8_t)key.data[0] : 0;
    uint32_t i;

    if (!(prefixes->first[first / 64] >> first % 64 & 1)) return NULL;
    for (i = 0; i < prefixes->count; i++) {
        const struct prefix_rule *rule = &prefixes->rules[i];

        if (rule->size <= key.size && rule->name[0] == key.data[0] &&
            memcmp(rule->name, key.data, rule->size) == 0) {
            return rule;
        }
    }
    return NULL;
}

const struct prefix_rule *
prefixes_get(const struct prefixes *prefixes, struct bytes name)
{
    uint32_t i;

    for (i = 0; i < prefixes->count; i++) {
        const struct prefix_rule *rule = &prefixes->rules[i];

        if (bytes_equal(bytes_of(rule->name, rule->size), name)) return rule;
    }
    return NULL;
}

bool
prefixes_add(struct prefixes *prefixes, const struct prefix_rule *rule)
{
    uint32_t at = prefixes->count;
    uint8_t first = (uint8_t)rule->name[0];

    ASSERT(rule->size > 0 && rule->size <= PREFIX_BYTES_MAX);
    if (prefixes->count == PREFIXES_MAX) return false;
    for (; at > 0 && prefixes->rules[at - 1].size < rule->size; at--)
        prefixes->rules[at] = prefixes->rules[at - 1];
    prefixes->rules[at] = *rule;
    prefixes->first[first / 64] |= UINT64_C(1) << first % 64;
    prefixes->count++;
    return true;
}

/* ---- rules ---- */

bool
prefix_rule_init(struct prefix_rule *rule, struct bytes name)
{
    memset(rule, 0, sizeof(*rule));
    if (name.size == 0 || name.size > PREFIX_BYTES_MAX) return false;
    memcpy(rule->name, name.data, name.size);
    rule->size = (uint8_t)name.size;
    return true;
}

bool
prefix_rule_has_options(const struct prefix_rule *rule)
{
    struct prefix_rule empty;

    (void)prefix_rule_init(&empty, bytes_of(rule->name, rule->size));
    return !rule_is(rule, &empty);
}

const char *
prefix_conflict_name(enum prefix_conflict conflict)
{
    return conflict == PREFIX_CONFLICT_SIBLINGS ? "siblings" : "lww";
}

const char *
prefix_compression_name(enum prefix_compression compression)
{
    return compression == PREFIX_COMPRESSION_NO ? "no" : "yes";
}

const char *
prefix_conditional_name(enum prefix_conditional conditional)
{
    return conditional == PREFIX_CONDITIONAL_SAFE ? "safe" : "available";
}

static bool
refuse(char why[PREFIX_WHY_BYTES], const char *text)
{
    (void)snprintf(why, PREFIX_WHY_BYTES, "%s", text);
    return false;
}

static bool
take_count(uint8_t *to, struct bytes word, const char *name,
           char why[PREFIX_WHY_BYTES])
{
    uint8_t count = quorum_parse_count(word);

    if (*to != 0 || count == 0) {
        (void)snprintf(why, PREFIX_WHY_BYTES, "%s must be %s", name,
                       *to != 0 ? "given only once" : "a number from 1 to 8");
        return false;
    }
    *to = count;
    return true;
}

static_assert(MODE_SLOPPY == 1 && MODE_STRICT == 2 &&
                  PREFIX_CONFLICT_LWW == 1 && PREFIX_CONFLICT_SIBLINGS == 2 &&
                  PREFIX_COMPRESSION_YES == 1 && PREFIX_COMPRESSION_NO == 2 &&
                  PREFIX_CONDITIONAL_SAFE == 1 &&
                  PREFIX_CONDITIONAL_AVAILABLE == 2,
              "take_word() numbers its words");

/* One of two words: 1 or 2. */
static bool
take_word(uint8_t *to, struct bytes word, const char *name,
          const char *const words[2], char why[PREFIX_WHY_BYTES])
{
    if (*to != 0) {
        (void)snprintf(why, PREFIX_WHY_BYTES, "%s must be given only once",
                       name);
        return false;
    }
    *to = (uint8_t)(bytes_is_nocase(word, words[0])   ? 1
                    : bytes_is_nocase(word, words[1]) ? 2
                                                      : 0);
    if (*to != 0) return true;
    (void)snprintf(why, PREFIX_WHY_BYTES, "%s must be %s or %s", name, words[0],
                   words[1]);
    return false;
}

static bool
take_scope(uint8_t *to, struct bytes word, char why[PREFIX_WHY_BYTES])
{
    uint32_t scope;

    if (*to != SCOPE_UNSET) return refuse(why, "scope must be given only once");
    for (scope = SCOPE_ALL; scope <= SCOPE_EACH; scope++) {
        if (bytes_is_nocase(word, quorum_scope_name((enum quorum_scope)scope)))
            *to = (uint8_t)scope;
    }
    return *to != SCOPE_UNSET ||
           refuse(why, "scope must be all, local or each");
}

static bool
take_policy(struct prefix_rule *rule, struct bytes word,
            char why[PREFIX_WHY_BYTES])
{
    int policy = policy_name_find(word);

    if (rule->has_policy)
        return refuse(why, "maxmemory-policy must be given only once");
    if (policy < 0)
        return refuse(why, "maxmemory-policy must be an eviction policy, such "
                           "as noeviction or allkeys-lru");
    rule->has_policy = true;
    rule->policy = (uint8_t)policy;
    return true;
}

static bool
take_pair(struct prefix_rule *rule, struct bytes name, struct bytes value,
          char why[PREFIX_WHY_BYTES])
{
    static const char *const modes[] = {"sloppy", "strict"},
                             *const conflicts[] = {"lww", "siblings"},
                             *const yes_or_no[] = {"yes", "no"};
    static const char *const conditionals[] = {"safe", "available"};

    if (bytes_is_nocase(name, "n"))
        return take_count(&rule->copies, value, "n", why);
    if (bytes_is_nocase(name, "r"))
        return take_count(&rule->quorum.r, value, "r", why);
    if (bytes_is_nocase(name, "w"))
        return take_count(&rule->quorum.w, value, "w", why);
    if (bytes_is_nocase(name, "mode"))
        return take_word(&rule->quorum.mode, value, "mode", modes, why);
    if (bytes_is_nocase(name, "scope"))
        return take_scope(&rule->quorum.scope, value, why);
    if (bytes_is_nocase(name, "conflict"))
        return take_word(&rule->conflict, value, "conflict", conflicts, why);
    if (bytes_is_nocase(name, "compression")) {
        return take_word(&rule->compression, value, "compression", yes_or_no,
                         why);
    }
    if (bytes_is_nocase(name, "conditional-writes")) {
        return take_word(&rule->conditional, value, "conditional-writes",
                         conditionals, why);
    }
    if (bytes_is_nocase(name, "maxmemory-policy"))
        return take_policy(rule, value, why);
    return refuse(why, "expected n, r, w, mode, scope, conflict, compression, "
                       "conditional-writes or maxmemory-policy");
}

bool
prefix_rule_parse(struct prefix_rule *rule, const struct bytes *words,
                  uint32_t count, char why[PREFIX_WHY_BYTES])
{
    uint32_t i;

    if (count % 2 != 0) return refuse(why, "each name needs a value");
    for (i = 0; i < count; i += 2) {
        if (!take_pair(rule, words[i], words[i + 1], why)) return false;
    }
    if (rule->copies != 0 && rule->conflict == PREFIX_CONFLICT_SIBLINGS)
        return refuse(why, "n cannot be combined with conflict siblings");
    return true;
}

void
prefix_rule_print(const struct prefix_rule *rule, struct buf *out)
{
    const struct quorum *quorum = &rule->quorum;
    const char *between = "";

    if (rule->copies != 0) {
        buf_must_printf(out, "n %u", rule->copies);
        between = " ";
    }
    if (quorum->r != 0) {
        buf_must_printf(out, "%sr %u", between, quorum->r);
        between = " ";
    }
    if (quorum->w != 0) {
        buf_must_printf(out, "%sw %u", between, quorum->w);
        between = " ";
    }
    if (quorum->mode != MODE_NOT_SAID) {
        buf_must_printf(out, "%smode %s", between,
                        quorum_mode_name((enum quorum_mode)quorum->mode));
        between = " ";
    }
    if (quorum->scope != SCOPE_UNSET) {
        buf_must_printf(out, "%sscope %s", between,
                        quorum_scope_name((enum quorum_scope)quorum->scope));
        between = " ";
    }
    if (rule->conflict != PREFIX_CONFLICT_NOT_SAID) {
        buf_must_printf(
            out, "%sconflict %s", between,
            prefix_conflict_name((enum prefix_conflict)rule->conflict));
        between = " ";
    }
    if (rule->compression != PREFIX_COMPRESSION_NOT_SAID) {
        buf_must_printf(out, "%scompression %s", between,
                        prefix_compression_name(
                            (enum prefix_compression)rule->compression));
        between = " ";
    }
    if (rule->conditional != PREFIX_CONDITIONAL_UNSET) {
        buf_must_printf(out, "%sconditional-writes %s", between,
                        prefix_conditional_name(
                            (enum prefix_conditional)rule->conditional));
        between = " ";
    }
    if (rule->has_policy) {
        buf_must_printf(out, "%smaxmemory-policy %s", between,
                        policy_name_of(rule->policy));
    }
}
