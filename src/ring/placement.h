/*
 * placement.h - the co-location rules in force, and how far a change has come.
 *
 * It is part of the agreed layout. topology/mover.h takes it through
 * the phases.
 */
#ifndef RING_PLACEMENT_H
#define RING_PLACEMENT_H

#include "ring/key_rules.h"

enum { PLACEMENT_TEXT_BYTES = 160 };

/* Layouts store the numbers of both enums. */
enum placement_phase {
    PLACEMENT_STABLE,
    PLACEMENT_PENDING,  /* nodes find the keys that `next` places elsewhere */
    PLACEMENT_HOLDING,  /* commands on those keys wait while they are copied */
    PLACEMENT_CLEANING, /* copies outside their key's slot are dropped */
    PLACEMENT_PHASES
};

enum rule_verb {
    RULE_ADD,
    RULE_DELETE,
    RULE_PIN,
    RULE_LEARN,
    RULE_UNLEARN, /* its keys have outgrown the limit */
    RULE_RETIRE,  /* it has no keys, and the table is nearly full */
    RULE_RESCUE,  /* a snapshot from under other rules has left strays */
    RULE_VERBS
};

struct rule_change {
    uint64_t id; /* random */
    uint8_t verb;
    struct key_rule rule; /* its prefix is empty with PIN and RESCUE */
    uint32_t pinned;
    char reason[PLACEMENT_TEXT_BYTES];
};

struct placement {
    uint8_t phase;
    uint32_t switches; /* how often `next` has replaced `rules` */
    uint32_t slices;   /* those switches that only advanced a spread */
    uint64_t driver;   /* while HOLDING: names the one run that may copy keys */
    struct rule_change change;          /* the present or last one */
    char failure[PLACEMENT_TEXT_BYTES]; /* why it was given up, or empty */
    struct key_rules rules;
    struct key_rules next; /* empty unless placement_has_next() */
};

static inline bool
placement_has_next(const struct placement *placement)
{
    return placement->phase == PLACEMENT_PENDING ||
           placement->phase == PLACEMENT_HOLDING;
}

/* Return true if the change ends the rule that is being spread. */
static inline bool
rule_change_spreads(const struct rule_change *change,
                    const struct key_rules *rules)
{
    return (change->verb == RULE_DELETE || change->verb == RULE_UNLEARN) &&
           key_rules_are_spreading(rules) &&
           bytes_equal(key_rule_prefix(&change->rule),
                       key_rule_prefix(&rules->spread.rule));
}

/* Return true if the next rules differ by a slice that is not the last. */
static inline bool
placement_is_slice(const struct placement *placement)
{
    return placement->next.spread.done > placement->rules.spread.done;
}

const char *placement_phase_name(enum placement_phase phase);
/* The caller frees it with mem_free(). */
struct placement *placement_copy(const struct placement *placement);

void rule_change_encode(const struct rule_change *change, struct buf *out);
/* Marks the reader bad if the bytes are malformed. */
void rule_change_decode(struct wire_reader *reader, struct rule_change *change);
void placement_encode(const struct placement *placement, struct buf *out);
/* Return NULL if the bytes are malformed. */
struct placement *placement_decode(struct bytes bytes);

#endif
