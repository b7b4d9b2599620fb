/*
 * rule_census.h - estimates how many keys co-location rules put into one slot.
 *
 * A group is the keys that hash as the same prefix. A pattern has many groups.
 */
#ifndef NODE_SERVICES_COLOCATION_RULE_CENSUS_H
#define NODE_SERVICES_COLOCATION_RULE_CENSUS_H

#include "storage/store/moving.h"

enum { CENSUS_GROUPS = 64 };

struct group_size {
    uint64_t keys, bytes;
};

struct key_group {
    struct key_rule rule;           /* its prefix; empty if that is too long */
    const struct key_rule *pattern; /* the learned one that matches, or NULL */
    uint64_t hash;
    uint32_t votes, samples;
    struct group_size all;
    struct group_size
        cached; /* strings and keys with a TTL, unlike most jobs */
};

/* Zero it, and set the rules. Where two groups collide, the larger one stays.
 */
struct rule_census {
    const struct key_rules *rules;
    const struct key_rules *ignored; /* keys that these match; may be NULL */
    uint32_t visited;                /* keys, matched or not */
    struct key_group groups[CENSUS_GROUPS];
};

/* Add a sample of the slot. Return false if the slot is busy. */
bool rule_census_add(struct rule_census *census, struct store *store,
                     uint32_t slot);
/* Estimate the groups of the whole ring, while their keys are still spread.
 * This node has `held` slots. The work is bounded. */
void rule_census_forecast(struct rule_census *census, struct store *store,
                          uint32_t held);
/* Add a few slots that are much fuller than the others. `seed` selects them. */
void rule_census_add_fullest(struct rule_census *census, struct store *store,
                             uint32_t held, uint64_t seed);

#endif
