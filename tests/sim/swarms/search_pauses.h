/*
 * search_pauses.h - let writes and faults come between the steps of a scan.
 *
 * With a simulation's few keys, a scan would end in its first step, and rows
 * would follow their keys at once. So the linker wraps scan_step() and
 * indexes_follow(), which then do less and report that they must wait.
 */
#ifndef SIM_SEARCH_PAUSES_H
#define SIM_SEARCH_PAUSES_H

#include "sim/sim.h"

/* Draw pauses from that world's seed, or with NULL add none. */
void search_pause_randomly(struct sim *sim);

#endif
