/*
 * scrub.h - verify all checksums in the background.
 */
#ifndef REPAIR_SCRUB_H
#define REPAIR_SCRUB_H

#include "repair/state.h"

/* Check a few slots if a step is due. A damaged slot loses its tenure and
 * becomes unsettled, so that the other owners repair it. */
void scrub_tick(struct keeper *keeper);

#endif
