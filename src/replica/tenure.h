/*
 * tenure.h - win tenures by asking the other owners for promises.
 */
#ifndef REPLICA_TENURE_H
#define REPLICA_TENURE_H

#include "replica/keeper_state.h"

/* Start an election for these slots, which must be ascending. If this node
 * asks as their primary, owners may decline (relay.h). */
void tenure_ask(struct keeper *keeper, const uint16_t *slots, uint32_t count,
                bool is_primary);
/* Process a PROMISE frame. */
void tenure_answer(struct keeper *keeper, uint32_t from,
                   const struct frame *frame);
/* Decide the elections that have their answers or have timed out. */
void tenure_tick(struct keeper *keeper);
int64_t tenure_deadline_ms(const struct keeper *keeper);
void tenure_abort_all(struct keeper *keeper);
/* Start tracking an OPEN tenure that was handed over. The slot must be locked.
 */
void tenure_note_open(struct keeper *keeper, uint32_t slot);
/* Count a comparison that began at `seq`. The last promiser's makes the tenure
 * HELD. */
void tenure_compared(struct keeper *keeper, uint32_t number, uint32_t slot,
                     uint64_t seq);

#endif
