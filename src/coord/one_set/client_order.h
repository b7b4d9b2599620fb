/*
 * client_order.h - keep a connection's commands on one slot in their order.
 *
 * A write names the earlier write that it follows, and the set runs it only
 * after that one. So writes are pipelined, whatever way each of them takes. In
 * any other pair with a write, the later command waits for the earlier's reply.
 *
 * Reads of one key are pipelined too. Each notes how far the log that it shows
 * went. One that shows less than its predecessor, or ends before it, runs
 * again.
 *
 * Two batches of writes, or of reads, in one set count as sharing a slot. They
 * are pipelined in the same ways.
 */
#ifndef COORD_ONE_SET_CLIENT_ORDER_H
#define COORD_ONE_SET_CLIENT_ORDER_H

#include "coord/op.h"

/* Return false if the op must wait. Otherwise set *after to the request in
 * op->set.id that it follows, or 0. The op's slots must have been noted. */
bool client_order_allows(struct op *op, uint64_t *after);
/* Call when an op has its reply. Return false if it must run again. */
bool client_order_accepts(struct op *op);
/* Call before a client's batch is split. Reads that have passed it run again.
 */
void client_order_note_split(const struct op *op);

#endif
