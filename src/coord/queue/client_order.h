/*
 * client_order.h - decide when a connection's command may enter its queue, and
 * when it may leave. A queue in full order is a chain (chain.h, order_rule.h).
 * The rest of this comment describes the other queues.
 *
 * A write names the earlier write on its slot that it follows, and the set runs
 * it only after that one. So writes are pipelined, whatever way each of them
 * takes. A read can follow a write in the same way, in a batch of writes. In
 * any other pair with a write, the later command waits for the earlier's reply.
 *
 * Reads of one key are pipelined too. Each notes how far the log that it shows
 * went. One that shows less than its predecessor, or ends before it, runs
 * again.
 *
 * Across slots, a command waits for the replies of the precedences that it
 * follows (queue_precedence.h). It rides behind them instead if all are in one
 * chain of batches to its own set.
 */
#ifndef COORD_QUEUE_CLIENT_ORDER_H
#define COORD_QUEUE_CLIENT_ORDER_H

#include "coord/state.h"

/* The client has commands under way. Return true if its next call must stay in
 * the session. call->spec may be NULL. */
bool client_order_must_wait(const struct coord *coord,
                            const struct cmd_call *call);
/* Admit no further command until the queue is empty. `client` may be NULL. */
void client_order_stop(struct client *client);
/* After a client's call: note which commands must wait for it. */
void client_order_note_started(const struct cmd_call *call);

/* The client has commands under way. Return true if its located read may take
 * effect ahead of them, without an item. */
bool client_order_lets_run(const struct coord *coord,
                           const struct cmd_call *call);
/* Return true if a located read has joined a run (read_run.h), and has left for
 * the holder of a lease. */
bool client_order_forward_read(struct coord *coord, struct cmd_call *call);
/* Queue a client's located call. Return false if the caller is to start it now.
 * If it has keys in a ring, routing->op then carries its item. */
bool client_order_take(struct coord *coord, struct routing *routing,
                       struct cmd_call *call);
/* Put the items that may leave into batches. */
void client_order_turn(struct coord *coord);
/* A read has its reply, from `batch` unless that is NULL. Return false if it
 * must run again. */
bool client_order_accepts(struct queue_item *item,
                          const struct read_order *order,
                          const struct set_batch *batch);
/* The same for a read of a run. If it returns false, nothing has changed. */
bool client_order_accepts_ticket(const struct ticket *ticket,
                                 struct position shown);

#endif
