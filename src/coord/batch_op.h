/*
 * batch_op.h - give each command of a finished batch its result.
 *
 *     the batch                       its command
 *     has run it                      gets its reply
 *     has skipped it                  starts again, alone if it was the cause
 *     has run nowhere                 starts again, alone the second time
 *     may have run, and has failed    gets the batch's error; a read, NOQUORUM
 */
#ifndef COORD_BATCH_OP_H
#define COORD_BATCH_OP_H

#include "coord/state.h"

struct batch_end {
    struct op *op; /* of the batch */
    size_t proofs; /* their place in the reply */
    bool has_results;
    struct cmd_batch_result results[CMD_BATCH_MAX];
};

void batch_op_open(const struct coord *coord, struct op *op,
                   struct batch_end *end);
/* Take the members out of the batch until a part's parent has an outcome. After
 * the last one, free the batch and clear op->batch. */
WARN_UNUSED struct outcome batch_op_take(struct coord *coord,
                                         const struct batch_end *end);

#endif
