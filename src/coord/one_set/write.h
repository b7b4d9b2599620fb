/*
 * write.h - run a numbered write at its set's primary, at most once.
 */
#ifndef COORD_ONE_SET_WRITE_H
#define COORD_ONE_SET_WRITE_H

#include "coord/op.h"

/* coord->op is the call's op, and this node was the primary a moment ago. */
WARN_UNUSED struct outcome set_write_run(struct coord *coord,
                                         struct cmd_call *call);

#endif
