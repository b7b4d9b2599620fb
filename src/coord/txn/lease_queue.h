/*
 * lease_queue.h - this worker's use of the node's leases (txn/leases.h).
 */
#ifndef COORD_TXN_LEASE_QUEUE_H
#define COORD_TXN_LEASE_QUEUE_H

#include "coord/state.h"

static inline struct leases *
lease_table(const struct coord *coord)
{
    return &coord->env->shared->leases;
}

/* Return the op's place in every queue. It keeps it across retries. */
uint64_t lease_queue_ticket(struct coord *coord, struct op *op);
/* Queue for the slots of op->touched. Return NULL if `owner` has them all. */
struct lease *lease_queue_enter(struct coord *coord, struct op *op,
                                struct lease_request request);
/* Release or withdraw *lease, if it is not NULL, and wake those who are next.
 */
void lease_queue_leave(struct coord *coord, struct lease **lease);
/* Return true if a waiter of this worker has become ready. */
bool lease_queue_has_ready(const struct coord *coord);
/* The same, and forget it. */
bool lease_queue_take_ready(struct coord *coord);

#endif
