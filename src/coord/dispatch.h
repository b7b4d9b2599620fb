/*
 * dispatch.h - act on the outcome of a step.
 *
 * This is the only code that finishes an operation, runs it again or starts its
 * parts. Every event handler passes its outcome here.
 */
#ifndef COORD_DISPATCH_H
#define COORD_DISPATCH_H

#include "coord/state.h"

/* Apply an outcome and those that follow from it. Overwrites coord->asker and
 * coord->op, and may free the op. */
void dispatch(struct coord *coord, struct outcome outcome);

#endif
