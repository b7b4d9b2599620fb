/*
 * borrow.h - STEP_BORROWING: collect the tenures of several slots on this
 * node. loans.h describes the protocol.
 */
#ifndef COORD_BORROW_H
#define COORD_BORROW_H

#include "coord/state.h"

/* Take the next step towards holding all the call's tenures, and execute it as
 * a write once they are here. */
WARN_UNUSED struct outcome borrow_run(struct coord *coord,
                                      struct cmd_call *call);
/* Reserve every slot that this node leads. Return false if the op must wait
 * (loans_wait) and call again. */
bool borrow_own_slots(struct coord *coord, struct op *op);
/* Handle LENT. */
WARN_UNUSED struct outcome borrow_answer(struct coord *coord, struct link *link,
                                         const struct frame *frame);

#endif
