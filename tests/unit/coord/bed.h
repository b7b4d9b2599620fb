/*
 * bed.h - the coordinator of a lone node, which a test steps by hand.
 */
#ifndef UNIT_COORD_BED_H
#define UNIT_COORD_BED_H

#include "coord/state.h"
#include "unit/node/pump.h"

static struct pump bed;

static inline struct coord *
bed_begin(void)
{
    pump_start(&bed);
    pump_run(&bed, 0, 0, "");
    cr_assert(pump_until(&bed, pump_is_whole, 10000));
    return bed.nodes[0].node->workers[0].coord;
}

static inline void
bed_end(void)
{
    pump_end(&bed);
}

#endif
