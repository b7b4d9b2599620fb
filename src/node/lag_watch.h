/*
 * lag_watch.h - find the followers that stay behind this node's primaries.
 *
 * Only a primary can compare its followers. It names those that lag alone in
 * its report (member/sickness.h), and each then judges itself.
 */
#ifndef NODE_LAG_WATCH_H
#define NODE_LAG_WATCH_H

#include "cluster/member/sickness.h"
#include "ring/map.h"

struct worker;

/* Zeroed memory is valid. */
struct lag_watch {
    struct lag_record {
        _Atomic uint8_t history; /* a bit for each recent reading with lag */
        /* Until it has caught up after an absence, the entries that it lacked
         * on its return; otherwise 0. */
        uint64_t excused;
    } members[RING_NUMBERS];
};

/* Take a reading, and list the members that lag alone; the rest of the list is
 * 0. For worker 0, without the ring lock. */
void lag_watch_read(struct lag_watch *watch, const struct worker *worker,
                    uint16_t laggards[SICKNESS_LAGGARDS]);
/* Return true if a member has lagged for seconds, alone or not. Any thread. */
bool lag_watch_is_lasting(const struct lag_watch *watch, uint32_t number);

#endif
