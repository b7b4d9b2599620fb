/*
 * deposed.h - discard the multi-key writes of a primary that was replaced
 * without its knowledge.
 *
 * Its last conditional writes may have reached nobody. Its successor may have
 * changed some of their keys since, so the other keys must not spread either.
 *
 * With N = 3 and W = 2, a tenure that this node did not promise was *completed*
 * (HELD) by the other two owners, which therefore both have every acknowledged
 * write. On hearing of one, the old primary removes its recent revocable
 * versions (store/revocable.h). Repair brings back those that count.
 *
 * A node that did promise the tenure cannot tell whether its holder relied on
 * that. So the holder names the owner that it left out, in every comparison.
 * That owner removes its revocable versions that are still uncommitted.
 *
 * The slot must be locked.
 */
#ifndef REPLICA_DEPOSED_H
#define REPLICA_DEPOSED_H

#include "replica/replica.h"

/* This node has written a collection or a revocable version in its tenure. */
static inline void
deposed_note_write(struct slot_state *state)
{
    state->last_written = state->promised;
    state->granted = STAMP_NEVER;
}

/* The holder of another node's tenure may rely on this node's copy. */
static inline void
deposed_note_grant(struct slot_state *state, struct stamp tenure)
{
    if (state->granted.bits == 0 || tenure.bits < state->granted.bits)
        state->granted = tenure;
}

/* An owner has accepted a write of a completed full tenure. */
void deposed_note_completed(struct replica *replica, uint32_t slot,
                            struct stamp tenure, int64_t wall_ms);
/* This node's tenure is about to be HELD, through the slot's promisers. */
void deposed_note_held(struct replica *replica, uint32_t slot);
/* The two other owners have completed `tenure` without the member `number`. */
void deposed_note_left_out(struct replica *replica, uint32_t slot,
                           struct stamp tenure, uint32_t number,
                           int64_t wall_ms);

#endif
