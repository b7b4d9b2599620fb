/*
 * recovery.h - at a primary: run or drop the pieces whose coordinator is late.
 */
#ifndef COORD_WINDOWS_RECOVERY_H
#define COORD_WINDOWS_RECOVERY_H

#include "cluster/replication/host/state.h"
#include "coord/state.h"

static inline int64_t
window_recovery_deadline_ms(const struct coord *coord)
{
    if (UNLIKELY(coord->windows.answers.used > 0)) return 0;
    return coord_has_bus(coord) && UNLIKELY(coord->ordered.sets->ledgers.holds)
               ? coord->windows.sweep_ms
               : INT64_MAX;
}

void window_recovery_turn(struct coord *coord);

#endif
