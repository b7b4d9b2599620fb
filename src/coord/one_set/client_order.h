/*
 * client_order.h - keep a connection's commands on one slot in their order.
 *
 * A write names the earlier write that it follows, and the set runs it only
 * after that one. So writes are pipelined, whatever way each of them takes. A
 * read can follow a write in the same way, in a batch of writes. In any other
 * pair with a write, the later command waits for the earlier's reply.
 *
 * Reads of one key are pipelined too. Each notes how far the log that it shows
 * went. One that shows less than its predecessor, or ends before it, runs
 * again.
 */
#ifndef COORD_ONE_SET_CLIENT_ORDER_H
#define COORD_ONE_SET_CLIENT_ORDER_H

#include "coord/batch_state.h"
#include "coord/op.h"

/* The request that a command must follow in its set's log. */
struct predecessor {
    uint64_t sequence; /* 0: none */
    bool may_stall;    /* it may wait for a lock, which a batch never does */
};

/* The sequence is 0 if a command for `set` cannot follow the batch. */
static inline struct predecessor
client_order_after(const struct set_batch *batch, uint64_t set)
{
    return (struct predecessor){
        batch->kind.set == set ? batch_sequence(batch) : 0, batch->may_stall};
}

/* Return false if the op must wait. Its slots must have been noted. */
bool client_order_allows(struct coord *coord, struct op *op, uint64_t set,
                         struct predecessor *after);
/* Call when an op has its reply. Return false if it must run again. */
bool client_order_accepts(struct op *op);

#endif
