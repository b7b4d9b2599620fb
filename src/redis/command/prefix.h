/*
 * prefix.h - copies, quorums, conflict policy and packing of keys that begin
 * alike.
 *
 * A table is made once and constant from then on (cmd_shared.prefixes): a
 * change is a new table. Which ones are in force, all nodes agree on
 * (settings/agreed.c); here is what a rule is, as words and as text, and
 * how a key's is found. Key and database: a rule holds in all databases.
 * Eviction policies are looked up in a table of their own
 * (store/eviction/policy.h).
 */
#ifndef REDIS_COMMAND_PREFIX_H
#define REDIS_COMMAND_PREFIX_H

#include "base/buf.h"
#include "redis/command/quorum.h"

enum {
    PREFIXES_MAX = 64,
    PREFIX_BYTES_MAX = 64,
    PREFIX_WHY_BYTES = 128,
    PREFIX_WORDS_MAX = 18, /* of a rule with all options */
};

/* The order of conflict-policy's values, after "not said". */
enum prefix_conflict {
    PREFIX_CONFLICT_NOT_SAID,
    PREFIX_CONFLICT_LWW,
    PREFIX_CONFLICT_SIBLINGS,
};

enum prefix_compression {
    PREFIX_COMPRESSION_NOT_SAID,
    PREFIX_COMPRESSION_YES, /* as rdbcompression says */
    PREFIX_COMPRESSION_NO,
};

enum prefix_conditional {
    PREFIX_CONDITIONAL_UNSET,
    PREFIX_CONDITIONAL_SAFE,
    PREFIX_CONDITIONAL_AVAILABLE,
};

struct prefix_rule {
    uint8_t copies; /* how many owners keep the values; 0: all */
    struct quorum quorum;
    uint8_t conflict;    /* enum prefix_conflict */
    uint8_t compression; /* enum prefix_compression */
    uint8_t conditional; /* enum prefix_conditional */
    bool has_policy;
    uint8_t policy;   /* enum store_policy */
    bool is_database; /* KULA.DATABASE: the name is its number */
    uint8_t size;     /* of the name: 1 .. PREFIX_BYTES_MAX */
    char name[PREFIX_BYTES_MAX];
};

struct prefixes {
    uint64_t first[256 / 64]; /* bits: bytes that a name begins with */
    uint32_t count;
    struct prefix_rule rules[PREFIXES_MAX]; /* the longest names first */
};

/* The same rules, in the same order. */
bool prefixes_equal(const struct prefixes *a, const struct prefixes *b);
/* The rule with the longest name that the key begins with, or NULL. */
const struct prefix_rule *prefixes_find(const struct prefixes *prefixes,
                                        struct bytes key);
/* The rule of exactly that name, or NULL. */
const struct prefix_rule *prefixes_get(const struct prefixes *prefixes,
                                       struct bytes name);
/* Adds one whose name is not there yet; false: the table is full. */
bool prefixes_add(struct prefixes *prefixes, const struct prefix_rule *rule);

/* An empty rule of that name; false: it has no bytes, or too many. */
bool prefix_rule_init(struct prefix_rule *rule, struct bytes name);
/*
 * "n 2 r 2 w 2 mode strict scope local conflict lww compression no
 * conditional-writes safe maxmemory-policy noeviction", any of them, in any
 * order, each once. False: `why` says what is wrong with which word.
 */
bool prefix_rule_parse(struct prefix_rule *rule, const struct bytes *words,
                       uint32_t count, char why[PREFIX_WHY_BYTES]);
/* Return true if it sets anything but the eviction policy. */
bool prefix_rule_has_options(const struct prefix_rule *rule);
/* The same text; nothing for an empty rule. */
void prefix_rule_print(const struct prefix_rule *rule, struct buf *out);
const char *prefix_conflict_name(enum prefix_conflict conflict);
const char *prefix_compression_name(enum prefix_compression compression);
const char *prefix_conditional_name(enum prefix_conditional conditional);

#endif
