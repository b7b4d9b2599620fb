/*
 * candidacy.h - decide when this node should ask for a tenure.
 */
#ifndef REPLICA_CANDIDACY_H
#define REPLICA_CANDIDACY_H

#include "replica/keeper_state.h"

/* Note whether this node has just returned or left probation. Call it at the
 * start of a plan. */
void candidacy_note_return(struct keeper *keeper);
/* For a slot without a tenure. Return true if this node is its primary, or has
 * borrowed it with too few promises. May delay the election so that the holder
 * can give it first. */
bool candidacy_should_ask(struct keeper *keeper, uint32_t slot,
                          const struct slot_state *state, bool is_primary);
/* Return true if a short tenure should be replaced by a full one. */
bool candidacy_should_upgrade(const struct keeper *keeper, uint32_t slot,
                              const struct slot_state *state);

#endif
