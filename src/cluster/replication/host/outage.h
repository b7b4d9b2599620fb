/*
 * outage.h - how long commands wait for a set that has lost its quorum.
 *
 *     has a quorum --> waiting --> over (sloppy service, or refusals)
 *           ^             |          |
 *           +-------------+----------+
 *
 * Each node keeps this state for each set, from its own view. Outages in quick
 * succession share one wait, so a flapping link cannot hold clients for ever.
 * The wait only delays: any length is safe.
 */
#ifndef CLUSTER_REPLICATION_HOST_OUTAGE_H
#define CLUSTER_REPLICATION_HOST_OUTAGE_H

#include "base/base.h"
#include "base/timing.h"

/* All zero for a set that has always had its quorum. */
struct outage {
    bool lacks_quorum, is_waiting;
    int64_t began_ms, ended_ms; /* of the present or last one */
    int64_t wait_ends_ms;       /* in the past, unless it is waiting */
    int64_t earlier_ms;         /* spent in the outages just before it */
};

struct outage_news {
    bool lacks_quorum;
    int64_t age_ms;  /* if that is new: how long it has been so already */
    int64_t wait_ms; /* sloppy-after-ms */
    int64_t now_ms;
};

/* Call it after any change, and again at wait_ends_ms. */
void outage_update(struct outage *outage, struct outage_news news);

#endif
