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
    const struct op *op; /* of the batch */
    uint32_t
        span; /* see read_order; it follows the reply of a batch of reads */
    bool has_results;
    struct cmd_batch_result results[CMD_BATCH_MAX];
};

void batch_op_open(const struct op *op, struct batch_end *end);
/* Give member `at` an op if its result needs one, and return the outcome of
 * its pipeline. Call it for all members first. */
WARN_UNUSED struct outcome
batch_op_prepare(struct coord *coord, const struct batch_end *end, uint32_t at);
/* Take member `at` out of the batch, and return its outcome. */
WARN_UNUSED struct outcome
batch_op_take(struct coord *coord, const struct batch_end *end, uint32_t at);

#endif
