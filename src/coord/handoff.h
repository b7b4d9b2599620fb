/*
 * handoff.h - hinted handoff: keep copies for unreachable owners, and deliver
 * them when the owners return.
 *
 *   writer   --COPY {hint, owner}--> stand-in   keeps a copy and a hint; its
 *                                               ACK counts towards W
 *   stand-in --COPY {repair}-------> owner      its ACK removes the hint, and
 *                                               the copy with its last hint
 */
#ifndef COORD_HANDOFF_H
#define COORD_HANDOFF_H

#include "coord/state.h"
#include "repair/hints.h"

/* One record of a received COPY. */
struct incoming {
    uint32_t list_hash, slot, from;
    struct stamp tenure;
    struct record record;
    struct store_key key; /* set if the record is of a key */
};

/* Keep a record for the owner `target`. Return false if it cannot be kept.
 * Takes slot locks. */
bool handoff_keep(struct coord *coord, uint32_t target,
                  const struct incoming *incoming, bool is_short);
/* The owner has the hint's record or something newer. */
void handoff_delivered(struct coord *coord, uint32_t number,
                       const struct hint *hint);
/* Deliver hints to reachable owners. Only worker 0 does so. */
void handoff_turn(struct coord *coord);
int64_t handoff_deadline_ms(const struct coord *coord);

#endif
