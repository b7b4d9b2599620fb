/*
 * message_timers.h - keys and hash fields that expire while a node is frozen
 * for 1 to 40 s. A client at another node keeps renewing some of them.
 *
 * The oracles, for a subscriber at each node:
 *
 * - Nothing is reported as expired that exists at the end.
 * - No expiry is reported twice.
 * - Every expiry is reported, unless there was an election around that time, or
 *   the subscriber was disconnected.
 * - If the frozen node had nothing on its way, no other node disconnects its
 *   subscriber. A PUBLISH that waited at the frozen node reaches them all.
 */
#ifndef SIM_MESSAGE_TIMERS_H
#define SIM_MESSAGE_TIMERS_H

#include "sim/ordered_world.h"

struct timer_counts {
    uint64_t renewed, expired;
};

/* The ring must be settled. Adds to `counts`. */
void message_timers_run(struct ordered_world *world,
                        struct timer_counts *counts);

#endif
