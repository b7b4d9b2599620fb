/*
 * cross_effects.h - keep what a transaction buffers at its coordinator within
 * the limit of command/txn/effects.h.
 */
#ifndef COORD_TXN_CROSS_EFFECTS_H
#define COORD_TXN_CROSS_EFFECTS_H

#include "coord/txn/cross_state.h"

/* Call it before each command. It abandons an attempt that buffers too much. */
void cross_effects_check(struct cross *cross);

/* Of its writes: the request for a primary, and the values stored here. */
enum { CROSS_COMMIT_COPIES = 2 };

uint64_t cross_effects_written_bytes(const struct cross *cross);
/* Abandon a script whose commit would pass a container (command/container.h).
 * Others may have taken the memory since its last command. */
void cross_effects_check_commit(struct cross *cross);

/* Return true if the steps have grown enough to be compacted. */
bool cross_effects_are_due(const struct cross *cross);
/* Drop the steps whose keys have all been overwritten since. No reply may be
 * outstanding. */
void cross_effects_compact(struct cross *cross);

#endif
