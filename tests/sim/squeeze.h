/*
 * squeeze.h - fill the nodes' memory for a while, without the cost of real
 * keys. Tombstones then return what they have borrowed during an outage.
 */
#ifndef SIM_SQUEEZE_H
#define SIM_SQUEEZE_H

#include "sim/sim.h"

void squeeze_memory(struct sim *sim, uint32_t nodes, int64_t max_bytes,
                    int64_t ms);

#endif
