/*
 * sets.h - one generation of replica sets: the slots, grouped by their members.
 *
 * A table depends on the one before it, so it is part of the agreed layout. The
 * README has the rules and the encoding.
 */
#ifndef RING_SETS_H
#define RING_SETS_H

#include "base/buf.h"
#include "ring/map.h"

enum {
    /* The limit of an encoded table: a header, and one set and run per slot. */
    RING_SETS_BYTES_MAX = 22 + SLOT_COUNT * (21 + 6),
    RING_SET_INDEX_BITS = 14,
};

struct ring_set {
    uint64_t id; /* the table's epoch and the set's index; never 0 */
    uint16_t members[RING_OWNERS_MAX]; /* node numbers, ascending, then 0 */
    uint8_t member_count;
    uint8_t learners;  /* a bit for each member that counts in no quorum */
    uint8_t away;      /* likewise, but only in commits and elections */
    uint8_t quorum;    /* electors that commit an entry */
    uint8_t preferred; /* the preferred primary, as an index into members */
    uint32_t slot_count;
};

/* The ring-wide settings that a table depends on. */
struct ring_set_rules {
    uint32_t write_quorum; /* 1 to RING_OWNERS_MAX */
    uint64_t home_dc;      /* ring_name_hash() of the home data centre, or 0 */
    bool only_home_votes;  /* false without a home */
};

/* Immutable, so threads may share it. Every slot is in one set, and every set
 * has a slot. */
struct ring_sets {
    uint64_t epoch; /* of the layout that introduced it; names the generation */
    struct ring_set_rules rules;
    uint32_t slot_count, count;
    struct ring_set *sets;
    uint16_t *of_slot; /* index into sets */
};

/*
 * Derive the next generation on the way to the map's current and pending
 * owners. Return NULL if `previous` has arrived, or if a slot has never had an
 * owner. `previous` is NULL for a ring's first table. Otherwise it has as many
 * slots, an epoch below `epoch`, and its live members have all copies that the
 * map wants of them.
 *
 * A generation either splits sets and may add members, or merges sets and may
 * drop members.
 */
struct ring_sets *ring_sets_next(const struct ring_sets *previous,
                                 const struct ring_map *map,
                                 struct ring_set_rules rules, uint64_t epoch);
/* Return true if each slot's members are its current and pending owners. */
bool ring_sets_match(const struct ring_sets *table, const struct ring_map *map);
/* Both accept NULL. */
struct ring_sets *ring_sets_copy(const struct ring_sets *table);
void ring_sets_free(struct ring_sets *table);

static inline const struct ring_set *
ring_sets_of_slot(const struct ring_sets *table, uint32_t slot)
{
    ASSERT(slot < table->slot_count);
    return &table->sets[table->of_slot[slot]];
}

static inline uint64_t
ring_set_epoch(uint64_t id)
{
    return id >> RING_SET_INDEX_BITS;
}

static inline uint32_t
ring_set_index(uint64_t id)
{
    return id & ((1U << RING_SET_INDEX_BITS) - 1);
}

static inline bool
ring_set_is_voter(const struct ring_set *set, uint32_t index)
{
    return !(set->learners >> index & 1);
}

static inline uint32_t
ring_set_voters(const struct ring_set *set)
{
    if (LIKELY(set->learners == 0)) return set->member_count;
    return set->member_count - (uint32_t)__builtin_popcount(set->learners);
}

/* An elector is a voter that counts in commits and elections. */
static inline bool
ring_set_is_elector(const struct ring_set *set, uint32_t index)
{
    return !((set->learners | set->away) >> index & 1);
}

static inline uint32_t
ring_set_electors(const struct ring_set *set)
{
    return set->member_count -
           (uint32_t)__builtin_popcount(set->learners | set->away);
}

/* The number of electors that meets every commit quorum. */
static inline uint32_t
ring_set_election_quorum(const struct ring_set *set)
{
    return ring_set_electors(set) - set->quorum + 1;
}

/* Return true if only-home-votes applies to so many owners at home. */
static inline bool
ring_home_can_vote_alone(uint32_t at_home, uint32_t write_quorum)
{
    return at_home >= 3 && write_quorum <= at_home / 2 + 1;
}

/* Return a bit for each position in `list` whose owner is an elector, in a ring
 * at rest. `voting_dc` is the home under only-home-votes, and otherwise 0. */
uint32_t ring_list_electors(const struct ring_map *map,
                            const struct ring_list *list, uint64_t voting_dc,
                            uint32_t write_quorum);

/* The number of voters that meets every commit quorum. */
static inline uint32_t
ring_set_overlap(const struct ring_set *set)
{
    return ring_set_voters(set) - set->quorum + 1;
}

/* Return the voters that stand for so many of a slot's owners. Learners become
 * owners one generation before they vote. */
static inline uint32_t
ring_set_copies(const struct ring_set *set, const struct ring_list *list,
                uint32_t copies)
{
    uint32_t voters = ring_set_voters(set);

    if (LIKELY(set->learners == 0)) return copies;
    return (uint32_t)min_u64(
        copies, copies > list->count / 2U + 1 ? voters : voters / 2 + 1);
}

/* Return NULL if the table is NULL or has no such set. */
const struct ring_set *ring_sets_find(const struct ring_sets *table,
                                      uint64_t id);
/* Return the node's index in set->members, or -1. */
int ring_set_member_index(const struct ring_set *set, uint32_t number);

/* Append the table. Equal tables give equal bytes. */
void ring_sets_encode(const struct ring_sets *table, struct buf *out);
/* Return NULL if the bytes are malformed, or not for this many slots. */
struct ring_sets *ring_sets_decode(struct bytes bytes, uint32_t slot_count);

#endif
