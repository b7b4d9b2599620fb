/*
 * cross_effects.h - keep what a transaction buffers at its coordinator within
 * the limit of command/effects.h.
 */
#ifndef COORD_CROSS_EFFECTS_H
#define COORD_CROSS_EFFECTS_H

#include "coord/cross_state.h"

/* Call it before each command. It may drop steps whose keys have all been
 * overwritten since. If the rest is too large, it abandons the attempt. */
void cross_effects_check(struct cross *cross);

#endif
