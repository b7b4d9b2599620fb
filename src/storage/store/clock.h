/*
 * clock.h - the hybrid logical clock of a slot, which must be locked.
 */
#ifndef STORAGE_STORE_CLOCK_H
#define STORAGE_STORE_CLOCK_H

#include "storage/store/state.h"

/* Return a new stamp, above all that the slot has minted or seen. */
struct stamp clock_mint(struct store *store, struct slot *slot,
                        int64_t wall_ms);
/* Return true if the slot's new stamps say whether they are provisional. */
bool clock_marks_stamps(const struct store *store, uint32_t slot);
/* This node may add only to its counter shares born at or after this stamp. */
struct stamp clock_run_start(const struct store *store, uint32_t slot);
/* Stop adding to the slot's existing shares. Called when one of this node's own
 * shares arrives from another node, because it may not be the newest version.
 */
void clock_restart_run(struct store *store, uint32_t slot);

#endif
