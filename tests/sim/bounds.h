/*
 * bounds.h - how long the oracles let a ring recover. The bounds follow from
 * the protocols' timings, so that a change of one moves them too.
 */
#ifndef SIM_BOUNDS_H
#define SIM_BOUNDS_H

#include "base/timing.h"

enum {
    /* A dead link is closed and redialled, and gossip spreads the news. */
    BOUND_RECOVERY_MS = BUS_DEAD_MS + BUS_BACKOFF_MAX_MS + MEMBER_GOSSIP_MS,
    /* An idle link shows the loss of a quorum, and the wait for it ends. */
    BOUND_SLOPPY_MS = LINK_IDLE_PING_MS + DEFAULT_SLOPPY_AFTER_MS,
    /* A tick pings an idle link, it stays silent, and a tick counts the rest.
     */
    BOUND_MINORITY_MS = LINK_IDLE_PING_MS + LINK_SILENT_MS + 2 * LOOP_TICK_MS,
    /* A log that could not make a large segment rests, and then tries again. */
    BOUND_LOG_RECOVERY_MS = LOG_REST_MS + LOG_RETRY_MS,
};

static_assert((int)BOUND_MINORITY_MS < (int)DEFAULT_SLOPPY_AFTER_MS,
              "a minority stops before the other side takes sloppy writes");

#endif
