/*
 * read.h - run a read on this node's copy of a set.
 *
 * The copy asks enough members for their positions, waits until it has reached
 * the highest, and then looks the keys up. The reply waits until what it shows
 * has committed.
 *
 * The results of a batch are followed by its u32 read_order.span. With
 * CMD_BATCH_PROVES, its proofs (reads/proof.h) come before that:
 *
 *     u64 set | u64 commit | for each command: u64 last entry of its slots
 */
#ifndef COORD_ONE_SET_READ_H
#define COORD_ONE_SET_READ_H

#include "coord/op.h"

/* Return false if this node cannot serve it now. */
bool set_read_run(struct coord *coord, struct op *op, struct cmd_call *call,
                  struct outcome *outcome);

#endif
