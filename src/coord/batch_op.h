/*
 * batch_op.h - turn the op of a batch back into its commands, at their client's
 * node.
 */
#ifndef COORD_BATCH_OP_H
#define COORD_BATCH_OP_H

#include "coord/state.h"

/* Replace coord->op, which has not run and never will, by an op for each of its
 * commands. They are routed at the end of the turn. */
WARN_UNUSED struct outcome batch_op_split(struct coord *coord,
                                          const struct cmd_call *call);
/* Leave one reply for each command in a finished op, and count the commands. An
 * error of the whole batch is the reply of each. */
void batch_op_finish(struct coord *coord, struct op *op);

#endif
