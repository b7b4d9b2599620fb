/*
 * sets_host.h - connect a node's replica sets (replication/host/) to its links
 * and members.
 */
#ifndef NODE_SETS_HOST_H
#define NODE_SETS_HOST_H

#include "cluster/replication/host/sets.h"
#include "node/admin/jobs.h"
#include "node/links/bus.h"

/* Create ring->sets. */
void sets_host_start(struct ring *ring, const struct node_config *config);
/* Any worker. */
void sets_host_frame(struct worker *worker, struct bus_link *link,
                     const struct frame *frame);
void sets_host_turn_end(struct worker *worker);
void sets_host_note_busy_peers(struct worker *worker); /* on each tick */

/* The others are for worker 0. */

/* Follow the present layout. */
void sets_host_follow(struct worker *worker);
void sets_host_tick(struct worker *worker);
/* On worker 0: the provisional writes of all reachable members have committed
 * up to this stamp. An outage counts as lasting until that is recent. */
void sets_host_note_handoffs(struct worker *worker,
                             struct stamp committed_through);
bool sets_host_scrub(struct worker *worker); /* a step: service.h */
struct transfer_progress sets_host_transfer(struct worker *worker);
/* Return bits of enum topology_progress, as of the last tick. */
uint8_t sets_host_progress(const struct ring *ring);
void sets_host_stop(struct worker *worker, bool is_stopping);
bool sets_host_may_stop(const struct ring *ring);

#endif
