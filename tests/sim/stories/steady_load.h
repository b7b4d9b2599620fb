/*
 * steady_load.h - pipelining clients that know every reply in advance, for
 * scenarios in which no request may fail or be reordered.
 *
 * Each client has its own keys and runs INCR, SET NX, DEL, SET, MSET and GET on
 * them. It reconnects, with new keys, when its node closes the connection.
 */
#ifndef SIM_STEADY_LOAD_H
#define SIM_STEADY_LOAD_H

#include "sim/sim.h"

struct steady_load;

/* Start one client on each of the first `nodes` nodes. */
struct steady_load *steady_load_new(struct sim *sim, uint32_t nodes);
/* The same, but they run scripts on several keys of the slot of {q}. */
struct steady_load *steady_load_of_scripts(struct sim *sim, uint32_t nodes);
/* Wait for outstanding replies and free the clients. Returns the number of
 * pipelines that had a wrong or missing reply; each was printed. */
uint32_t steady_load_end(struct steady_load *load);

#endif
