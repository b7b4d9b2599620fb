/*
 * demo_traffic.h - the traffic and commentary of `demo --autoscale`.
 */
#ifndef CTL_DEMO_TRAFFIC_H
#define CTL_DEMO_TRAFFIC_H

#include "ctl/ctl.h"

enum { DEMO_SPARES = 2, DEMO_HIGH_OPS = 1000 };

/* Set `members` and zero the rest. */
struct demo_traffic {
    uint32_t members; /* nodes that are not spares */
    bool is_high;
    int64_t sent_ms;
    uint32_t next_key;
    char last_event[64]; /* id of the newest event printed */
};

/* Spread the requests that are due over the nodes in use, and print new events.
 * Call several times a second. A node that is down is skipped. */
void demo_traffic_step(struct demo_traffic *traffic, const struct ctl *ctl);

#endif
