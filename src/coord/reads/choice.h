/*
 * choice.h - choose the node that answers a set's leased reads.
 *
 * A worker prefers its own node, then its rack, then a node that it asks in
 * this turn anyway, and then the primary. A choice is only a guess: that node
 * checks its lease for every read.
 */
#ifndef COORD_READS_CHOICE_H
#define COORD_READS_CHOICE_H

#include "coord/state.h"
#include "ring/sets.h"

const struct read_choice *read_choice_make(struct coord *coord, uint64_t set,
                                           uint32_t slot);

/* The choice stays the same throughout one command. `slot` is in the set. */
static inline const struct read_choice *
read_choice_of(struct coord *coord, uint64_t set, uint32_t slot)
{
    const struct reads *reads = &coord->reads;
    uint32_t at = ring_set_index(set);

    return LIKELY(at < reads->choice_count && reads->choices[at].set == set &&
                  reads->choices[at].turn == reads->turn)
               ? &reads->choices[at]
               : read_choice_make(coord, set, slot);
}

/* Links, health or owners have changed. Call it before a link is freed. */
static inline void
read_choice_reset(struct coord *coord)
{
    coord->reads.turn++;
    coord->reads.era++;
}

/* The node has no lease for the set, so leave it alone for a moment. */
void read_choice_drop(struct coord *coord, uint64_t set,
                      const struct coord_link *link);

#endif
