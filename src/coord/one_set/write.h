/*
 * write.h - run a numbered write at its set's primary, at most once.
 */
#ifndef COORD_ONE_SET_WRITE_H
#define COORD_ONE_SET_WRITE_H

#include "coord/op.h"

/* This node was the primary a moment ago. */
WARN_UNUSED struct outcome set_write_run(struct coord *coord, struct op *op,
                                         struct cmd_call *call);

#endif
