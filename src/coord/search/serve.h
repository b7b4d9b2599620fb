/*
 * serve.h - one node's part of a search: KULA.SEARCH of format.h.
 *
 * The op proves that this node leads the slots, and waits for transactions that
 * may have been acknowledged. Then it joins the worker's queue, in STEP_SEARCH.
 * The oldest few ops of the queue scan in turns. Each later one gets a short
 * trial, so that a quick search does not wait for slow ones.
 *
 * The waits of own_copy.h happen in the queue, so its limits cover them.
 */
#ifndef COORD_SEARCH_SERVE_H
#define COORD_SEARCH_SERVE_H

#include "coord/state.h"

/* Run a command with CMD_ROUTE_PEER_SEARCH. */
WARN_UNUSED struct outcome search_serve(struct coord *coord,
                                        struct routing *routing,
                                        struct cmd_call *call);
/* Return the op whose turn it is, or NULL if none can go on now. */
struct op *search_serve_next(struct coord *coord);
/* Let that op scan, and reduce *budget. */
WARN_UNUSED struct outcome search_serve_step(struct coord *coord, struct op *op,
                                             uint32_t *budget);
/* The sets have advanced, and own_copy.h has put this op to sleep. */
void search_serve_resume(struct coord *coord, struct op *op);
/* An op can go on. */
void search_serve_wake(struct coord *coord);

#endif
