/*
 * round_trips.h - the recent round trip to each member, and its clock's offset.
 *
 * Worker 0 times a PING on each of its links about once a second. The time
 * includes both nodes' event loops. Only reports use the results.
 */
#ifndef NODE_LINKS_ROUND_TRIPS_H
#define NODE_LINKS_ROUND_TRIPS_H

#include "base/base.h"

struct bus_link;
struct ring;
struct worker;

enum { ROUND_TRIP_SAMPLES = 5 };

/* One link's measurements. Zeroed memory is valid. */
struct round_trip_probe {
    int64_t sent_ms;     /* of the last timed PING */
    uint64_t sent_ticks; /* 0: it has been answered */
    uint64_t count;
    int32_t trips_us[ROUND_TRIP_SAMPLES];
};

struct round_trip {
    int32_t us; /* the median; 0: unknown, or the member is unreachable */
    int64_t clock_offset_ms; /* see ring_clock_host_skew_ms() */
};

/* Call after link_tick(), and after input on the link. */
void round_trips_tick(struct worker *worker, struct bus_link *link);
void round_trips_note_input(struct worker *worker, struct bus_link *link);
/* Any thread. */
struct round_trip round_trips_get(const struct ring *ring, uint32_t number);

#endif
