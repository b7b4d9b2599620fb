/*
 * minority.h - find out whether this node is on a side of a network partition
 * that is too small to serve, and publish that in the ring's view.
 */
#ifndef NODE_MINORITY_H
#define NODE_MINORITY_H

#include "base/base.h"

struct outage;
struct ring;
struct worker;

/* Return true if the settings make a node need half of the owners. */
bool minority_needs_half(const struct ring *ring);
/* Worker 0. `outage` keeps the state between calls. Clients wait for up to
 * `wait_ms` before they are refused. */
void minority_update(struct worker *worker, struct outage *outage,
                     int64_t wait_ms);
/* Return true if the nodes that this one reaches need it to go on serving. */
bool minority_follows_stop(const struct worker *worker);

#endif
