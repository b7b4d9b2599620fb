/*
 * primary_reads.h - slots that only their primary may read for a while.
 *
 * The branches of a transaction commit separately. A reader that saw one of
 * them early could then miss another. At the primary, the lease prevents that.
 * Every other node that has the branch's changes learns from their COPY to
 * leave the slot's reads to the primary, for quorum-timeout-ms.
 */
#ifndef COORD_PRIMARY_READS_H
#define COORD_PRIMARY_READS_H

#include "coord/state.h"

void primary_reads_note(struct coord *coord, uint32_t slot);
bool primary_reads_forbid_slowly(const struct coord *coord, uint32_t slot,
                                 uint32_t number);

/* Return true if member `number` must not serve a read of the slot, because its
 * primary is another one that is reachable. */
static inline bool
primary_reads_forbid(const struct coord *coord, uint32_t slot, uint32_t number)
{
    return UNLIKELY(atomic_load_explicit(&coord->replica->primary_reads_ms,
                                         memory_order_relaxed) >
                    coord_now(coord)) &&
           primary_reads_forbid_slowly(coord, slot, number);
}

#endif
