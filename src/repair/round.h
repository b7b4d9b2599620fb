/*
 * round.h - periodic anti-entropy, which raises repaired-through.
 */
#ifndef REPAIR_ROUND_H
#define REPAIR_ROUND_H

#include "repair/state.h"

/* Refill the budget, and start or finish a round. */
void round_tick(struct keeper *keeper);
/* Count a completed comparison that began at `seq`. Call before
 * settle_compared. */
void round_compared(struct keeper *keeper, uint32_t number, uint32_t slot,
                    uint64_t seq, bool is_settled);
/* Abandon the round without a result. */
void round_stop(struct keeper *keeper);

#endif
