/*
 * time_host.h - polls the members' clocks, and holds a starting node back until
 * it knows the ring's time. Worker 0, unless noted.
 */
#ifndef NODE_TIME_TIME_HOST_H
#define NODE_TIME_TIME_HOST_H

#include "node/time/ring_clock.h"

struct bus_link;
struct frame;
struct worker;

/* One link's measurements. Zeroed memory is valid. */
struct clock_probe {
    struct clock_sample sample;
    int64_t asked_ms, trip_ms; /* the last question; the last round trip */
    bool is_waiting;
};

/* Call it at the start, in each tick, and in each turn until the time is ready.
 */
void time_host_update(struct worker *worker);
/* Any worker: a link has opened, or has brought FRAME_CLOCK. */
void time_host_ask(struct worker *worker, struct bus_link *link);
void time_host_frame(struct worker *worker, struct bus_link *link,
                     const struct frame *frame);
/* Return true if the node may take a map. If not, ring->is_changed follows. */
bool time_host_allows_map(struct worker *worker, bool is_cut_off);
/* A ring of one joins another ring, whose time it does not know. */
void time_host_forget(struct worker *worker);

#endif
