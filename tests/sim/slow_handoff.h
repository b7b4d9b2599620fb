/*
 * slow_handoff.h - make a hinted handoff last, without the cost of its data.
 */
#ifndef SIM_SLOW_HANDOFF_H
#define SIM_SLOW_HANDOFF_H

#include "cluster/replication/host/state.h"
#include "sim/sim.h"

/* For so long, the node begins to deliver only slots that it is asked for. */
static inline void
postpone_handoff(struct sim *sim, uint32_t node, int64_t ms)
{
    struct sets *sets = sim_sets(sim, node);

    sets->sloppy.keys.survey_ms = sets->sloppy.hints.survey_ms =
        sets->time.now_ms + ms;
}

#endif
