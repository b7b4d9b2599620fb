/*
 * sets.h - the replica sets of one epoch: the slots, grouped by their owners.
 *
 * A table depends on the tables before it, so a node that has missed an epoch
 * cannot derive it. The proposer of a layout derives the table, and the other
 * nodes decode it. The README has the rules and the encoding.
 */
#ifndef RING_SETS_H
#define RING_SETS_H

#include "base/buf.h"
#include "ring/map.h"

/* The limit of an encoded table: a header, and one set and run per slot. */
enum { RING_SETS_BYTES_MAX = 22 + SLOT_COUNT * (27 + 13) };

struct ring_set {
    uint64_t id;    /* a hash of members, quorum and epoch; never 0 */
    uint64_t epoch; /* the epoch that created the set */
    uint16_t members[RING_OWNERS_MAX]; /* node numbers, ascending, then 0 */
    uint8_t member_count;
    uint8_t quorum; /* members that commit an entry: min(W, majority) */
    /* These two may differ in the next table. */
    uint8_t preferred; /* the preferred primary, as an index into members */
    uint32_t slot_count;
};

/* The ring-wide settings that a table depends on. */
struct ring_set_rules {
    uint32_t write_quorum; /* 1 to RING_OWNERS_MAX */
    uint64_t home_dc;      /* ring_name_hash() of the home data centre, or 0 */
};

/* Immutable, so threads may share it. Every slot is in one set, and every set
 * has a slot. */
struct ring_sets {
    uint64_t epoch;
    struct ring_set_rules rules;
    uint32_t slot_count, count;
    struct ring_set *sets;  /* in lexicographic order of their members */
    uint16_t *of_slot;      /* index into sets */
    uint64_t *move_numbers; /* by slot: how often it has changed sets */
    uint16_t *by_id;        /* indexes into sets, in order of id */
};

/* Derive the table for the map's epoch from the map's current owners.
 * `previous` is NULL for a ring's first table. Otherwise it has as many slots
 * and a lower epoch. Return NULL if a slot has no owner. */
struct ring_sets *ring_sets_next(const struct ring_sets *previous,
                                 const struct ring_map *map,
                                 struct ring_set_rules rules);
void ring_sets_free(struct ring_sets *table); /* accepts NULL */

static inline const struct ring_set *
ring_sets_of_slot(const struct ring_sets *table, uint32_t slot)
{
    ASSERT(slot < table->slot_count);
    return &table->sets[table->of_slot[slot]];
}

/* Return NULL if the table has no such set. */
const struct ring_set *ring_sets_find(const struct ring_sets *table,
                                      uint64_t id);
/* Return the node's index in set->members, or -1. */
int ring_set_member_index(const struct ring_set *set, uint32_t number);

/* Append the table. Equal tables give equal bytes. */
void ring_sets_encode(const struct ring_sets *table, struct buf *out);
/* Return NULL if the bytes are malformed, or not for this many slots. */
struct ring_sets *ring_sets_decode(struct bytes bytes, uint32_t slot_count);

/* Slots that were in one set and are now in another. */
struct ring_move {
    const struct ring_set *from, *to; /* borrowed from the two tables */
    /* False if the slots have moved more than once between the tables. `from`
     * did not hand them to `to` then, and may be the same set. */
    bool is_direct;
    const uint16_t *slots; /* ascending */
    uint32_t slot_count;
};

struct ring_moves {
    struct ring_move *moves; /* in order of from, to and is_direct */
    uint32_t count;
    uint16_t *slots; /* the storage of the moves' slots */
};

/* List the moves between a table and any later one. */
struct ring_moves ring_moves_between(const struct ring_sets *before,
                                     const struct ring_sets *after);
void ring_moves_deinit(struct ring_moves *moves);

#endif
