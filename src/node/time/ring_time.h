/*
 * ring_time.h - a node's ring clock, and what all its threads read from it.
 */
#ifndef NODE_TIME_RING_TIME_H
#define NODE_TIME_RING_TIME_H

#include "base/lock.h"
#include "base/timing.h"
#include "node/node.h"
#include "node/time/ring_clock.h"

#define RING_TIME_NONE INT64_MIN

struct ring_time {
    /* Any thread. */
    _Atomic int64_t offset_ms;       /* NONE: the host's clock applies */
    _Atomic int64_t stamp_offset_ms; /* NONE: stamps have no lead */
    _Atomic int64_t lead_ms;
    _Atomic int64_t judged_offset_ms; /* as in the clock */
    _Atomic bool is_ready;            /* the node may work with its peers */
    int64_t started_ms;               /* constant */
    _Atomic int64_t saved_lead_ms;    /* changes under the ceiling's lock */
    struct lock lock;                 /* of `published`; taken last */
    struct ring_clock published;
    /* Worker 0. */
    struct ring_clock clock;
    int64_t slept_ms;   /* the lease clock minus the monotonic one */
    int64_t late_ms;    /* when the map stops waiting; 0: it has not begun to */
    uint64_t turns[64]; /* of each worker, when the time was set */
    bool is_single, is_late, is_corrected;
};

/* Call it before anything mints a stamp. */
void ring_time_init(struct ring_time *time, struct store *store,
                    const struct node_config *config);
/* Set the times in the worker's env. Its now_ms is set already. */
void ring_time_turn(struct worker *worker, uint64_t host_us);
/* Worker 0: give the host's time to the clock; let a changed clock apply. */
void ring_time_note_host(struct worker *worker);
void ring_time_publish(struct worker *worker);
/* Return the time to compare stamps with; see store/stamp_time.h. */
int64_t ring_time_stamp_ms(const struct worker *worker);
/* Call it before a ceiling is saved. */
void ring_time_save_lead(struct node *node);

/* Return the ring's time minus the host's, or 0 while it is unset. */
int64_t ring_time_offset_ms(struct ring *ring);

#endif
