/*
 * peer_ops.h - the peers' operations that a later request may have to wait for.
 *
 * An overloaded primary has tens of thousands of live ops. Searching them all
 * for each request would stall it, so these are chained by slot.
 */
#ifndef COORD_PEER_OPS_H
#define COORD_PEER_OPS_H

#include "coord/op.h"

enum { PEER_OPS_CHAINS = 1024 };

/* The chains are in no order, and several slots share one. */
struct peer_ops {
    struct op *by_slot[PEER_OPS_CHAINS]; /* ops that name exactly one key */
    struct op *others;
};

static inline struct op *
peer_ops_first(const struct peer_ops *ops, uint32_t slot)
{
    return ops->by_slot[slot % PEER_OPS_CHAINS];
}

/* Call it whenever the op enters a step. It is then in a chain if a peer asked
 * for it, and it waits (see op_waits), is pipelined or is in STEP_COPIES. */
static inline void
peer_ops_update(struct peer_ops *ops, struct op *op, enum op_step step)
{
    struct op **head;

    if (op->peer_from != NULL) {
        *op->peer_from = op->peer_next;
        if (op->peer_next != NULL) op->peer_next->peer_from = op->peer_from;
        op->peer_from = NULL;
    }
    if (op->asker.link == NULL ||
        !(step == STEP_COPIES || op_waits(op, step) || op->is_pipelined))
        return;
    head = op->touched_count == 1
               ? &ops->by_slot[op->touched->slot % PEER_OPS_CHAINS]
               : &ops->others;
    op->peer_next = *head;
    if (*head != NULL) (*head)->peer_from = &op->peer_next;
    op->peer_from = head;
    *head = op;
}

#endif
