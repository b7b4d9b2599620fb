/*
 * relay.h - keep two owners from taking a tenure from each other.
 *
 * Each node derives a slot's primary from its own links and gossip, so two may
 * claim the role: A and B have no link, or one has older news than the other.
 * An owner therefore declines a candidate while it follows another primary. The
 * candidate then sends the slot's writes through that owner.
 *
 *     B                      C                      A
 *     | TENURE ------------> | A is my primary,     |
 *     | <--------- declined  | and it is alive      |
 *     | REQUEST -----------> | REQUEST -----------> |
 *
 * B keeps asking, and wins as soon as C has lost A too.
 */
#ifndef REPLICA_RELAY_H
#define REPLICA_RELAY_H

#include "replica/replica.h"

enum {
    RELAY_ASK_MS = 100,                /* between elections that are declined */
    RELAY_LASTS_MS = 5 * RELAY_ASK_MS, /* unless it is declined again */
};

/* ---- the owner that is asked; any worker, without a lock ---- */

/* A frame has arrived from this member. */
void relay_note_heard(struct replica *replica, uint32_t number,
                      int64_t wall_ms);
/* Return true if this node follows a primary other than the candidate. */
bool relay_declines(struct replica *replica, const struct ring_list *list,
                    uint32_t candidate, int64_t wall_ms);

/* ---- the candidate; no lock is needed ---- */

/* Send the slot's writes through `owner` for RELAY_LASTS_MS. */
void relay_begin(struct replica *replica, uint32_t slot, uint32_t owner,
                 int64_t now_ms);
void relay_end(struct replica *replica, uint32_t slot);

/* Return the owner that relays the slot's writes, or RING_NOBODY. */
static inline uint32_t
relay_of(const struct replica *replica, uint32_t slot, int64_t now_ms)
{
    const struct slot_state *state = &replica->slots[slot];

    if (LIKELY(atomic_load_explicit(&replica->relay_ms, memory_order_relaxed) <=
               now_ms) ||
        atomic_load(&state->relay_ms) <= now_ms)
        return RING_NOBODY;
    return atomic_load(&state->relay);
}

#endif
