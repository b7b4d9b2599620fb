/*
 * contested.h - this node's writes that were refused for a rival's tenure.
 *
 * Repair may spread such a version to R owners, but the rival may have written
 * the key too, and would then displace it. A strict read therefore needs all
 * owners to confirm it. That ends when all owners have been compared, while one
 * is DOWN, or after 10 s. The slot must be locked.
 */
#ifndef REPLICA_CONTESTED_H
#define REPLICA_CONTESTED_H

#include "replica/replica.h"

/* An owner has refused `written`, because it had promised the tenure `rival`.
 */
void contested_note(struct replica *replica, uint32_t slot, struct stamp rival,
                    struct stamp written, int64_t wall_ms);
bool contested_is(const struct replica *replica, uint32_t slot,
                  struct stamp newest, int64_t wall_ms);

/* Return false if no version of any slot is contested. Needs no lock. */
static inline bool
contested_may_be(const struct replica *replica, int64_t wall_ms)
{
    return UNLIKELY(atomic_load_explicit(&replica->contested_ms,
                                         memory_order_relaxed) > wall_ms);
}

#endif
