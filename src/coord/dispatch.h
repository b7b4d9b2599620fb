/*
 * dispatch.h - act on the outcome of a step.
 *
 * This is the only code that finishes an operation, runs it again or starts its
 * parts. Every event handler passes its outcome here.
 */
#ifndef COORD_DISPATCH_H
#define COORD_DISPATCH_H

#include "coord/state.h"

void dispatch_apply(struct coord *coord, struct outcome outcome);

/* Apply an outcome and those that follow from it. It may free the op. */
static inline void
dispatch(struct coord *coord, struct outcome outcome)
{
    if (outcome.kind != OUTCOME_NONE) dispatch_apply(coord, outcome);
}

/* Pass on the replies whose messages have arrived. Return true if there was
 * one, which may let another go on. */
bool dispatch_delayed(struct coord *coord);

#endif
