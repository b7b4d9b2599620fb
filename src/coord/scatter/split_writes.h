/*
 * split_writes.h - count the writes that run as one command in each set, such
 * as MSET and FLUSHALL. A backup holds new ones and waits for the others, so it
 * has each of them whole (replication/host/pause.h).
 */
#ifndef COORD_SCATTER_SPLIT_WRITES_H
#define COORD_SCATTER_SPLIT_WRITES_H

#include "coord/op.h"
#include "coord/state.h"

/* Call before a command is split. Return false if it must wait; its deadline is
 * then extended. op_set_step() ends the count. */
bool split_writes_admit(struct coord *coord, struct op *op);

#endif
