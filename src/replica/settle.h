/*
 * settle.h - decide when a copy is in sync, filled, or no longer needed.
 */
#ifndef REPLICA_SETTLE_H
#define REPLICA_SETTLE_H

#include "replica/keeper_state.h"

/* Act on the comparisons so far: settle an owned slot, mark a pending one as
 * served, or drop one that was handed over. `is_whole` is its
 * replica_is_whole(). */
void settle_evaluate(struct keeper *keeper, uint32_t slot, bool is_whole);
/* Count a completed comparison that began at `seq`. `how` describes the
 * partner's copy. */
void settle_compared(struct keeper *keeper, uint32_t number, uint32_t slot,
                     uint64_t seq, enum worth how);
/* Record that a former owner has dropped its copy. */
void settle_partner_has_no_copy(struct keeper *keeper, uint32_t number,
                                uint32_t slot, uint64_t seq);
/* Set the flags of a settled copy. Only this function requires the slot's lock.
 */
void settle_mark(const struct keeper *keeper, struct slot_state *state);

#endif
