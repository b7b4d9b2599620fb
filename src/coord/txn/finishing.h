/*
 * finishing.h - finish a short commit after its client has the reply.
 *
 * The round of FINISH belongs to an op without an asker. If it fails, the
 * primaries take over (recovery.h).
 */
#ifndef COORD_TXN_FINISHING_H
#define COORD_TXN_FINISHING_H

#include "coord/scatter/parts.h"
#include "coord/state.h"

/* Where the outcome is kept. */
struct finishing {
    uint64_t transaction, set;
    uint32_t primary;
};

/* Take ownership of the round, and start it at the end of this turn. */
void finishing_begin(struct coord *coord, struct parts *round,
                     const struct op *exec, struct finishing outcome);
WARN_UNUSED struct outcome finishing_join(struct coord *coord, struct op *op);
/* Return true if the replies to a round of FINISH leave no prepare. */
bool finishing_is_complete(const struct parts *round);
/* Return true if this node has a prepare that may have been acknowledged before
 * the present command arrived, and whose FINISH is not overdue. */
bool finishing_is_awaited(const struct coord *coord, const struct op *op);
/* Return true if a set that this node leads has a prepare of any kind that it
 * had at `then_ms` already, however overdue it is. */
bool finishing_has_older(const struct coord *coord, int64_t then_ms);
/* Return the first slot of a range that such a prepare may write, or `end`. */
uint32_t finishing_first_slot(const struct coord *coord, const struct op *op,
                              uint32_t slot, uint32_t end);
/* Run the call again shortly. */
WARN_UNUSED struct outcome finishing_wait(struct coord *coord,
                                          struct routing *routing,
                                          struct cmd_call *call);

#endif
