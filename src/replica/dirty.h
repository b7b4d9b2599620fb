/*
 * dirty.h - marks that another owner may lack a change to a slot.
 *
 * Any thread sets marks, without a lock. Only the keeper clears them, after a
 * comparison that began later than the mark.
 */
#ifndef REPLICA_DIRTY_H
#define REPLICA_DIRTY_H

#include "replica/replica.h"

void replica_mark_dirty(struct replica *replica, uint32_t target,
                        uint32_t slot);
void replica_mark_others_dirty(struct replica *replica, uint32_t slot);
bool replica_is_dirty(const struct replica *replica, uint32_t target,
                      uint32_t slot);
uint32_t replica_dirty_count(const struct replica *replica, uint32_t target);
/* A stand-in has delivered a record. Mark all other owners, unless its writer
 * still has marks of its own: it is an owner, has not restarted, and is the
 * only writer (not a counter or siblings). */
void replica_spread(struct replica *replica, uint32_t slot,
                    const struct record *record);

/* ---- for the keeper ---- */

/* Call before a comparison with `target` takes the slot's digest. */
void dirty_begin(struct replica *replica, uint32_t target, uint32_t slot);
/* The comparison is complete. Clear the mark unless it was set again meanwhile.
 */
void dirty_end(struct replica *replica, uint32_t target, uint32_t slot);
/* Clear the mark unconditionally, because the target no longer owns the slot.
 */
void dirty_drop(struct replica *replica, uint32_t target, uint32_t slot);
/* Accepts NULL. */
void dirty_free(struct dirty *dirty);

#endif
