/*
 * drift.h - a host whose clocks all run fast, as without NTP or while it slews.
 */
#ifndef SIM_DRIFT_H
#define SIM_DRIFT_H

#include "sim/inside.h"

struct clock_drift {
    struct sim *sim;
    uint32_t node;
    int64_t per_mille, pending_us;
};

/* Takes a struct clock_drift, which must outlive the world's last event. */
static inline void
clock_drift_run(void *context)
{
    enum { EVERY_MS = 20 };
    struct clock_drift *drift = context;
    struct sim_node *node = &drift->sim->nodes[drift->node];
    int64_t ms = drift->pending_us / 1000;

    drift->pending_us += EVERY_MS * drift->per_mille - ms * 1000;
    node->offset_ms += ms;
    node->missed_ms -= ms;
    node->lease_clock.us += ms * 1000;
    sim_at(drift->sim, sim_now_ms(drift->sim) + EVERY_MS, clock_drift_run,
           drift);
}

#endif
