/*
 * lanes.h - send what a replica set's writes announce in the order of its log.
 *
 * A write reserves a place as its entry is appended, and fills it when it ends.
 * The hub sends the filled places at the front of the set's lane.
 */
#ifndef PUBSUB_LANES_H
#define PUBSUB_LANES_H

#include "pubsub/hub.h"

struct lane_place;

/* The caller's locks must order this with the set's other writes. */
struct lane_place *lanes_reserve(struct hub *hub, uint64_t set);
/* Take the events among `items`. Call it exactly once, or the lane stops. */
void lanes_fill(struct lane_place *place, struct bytes items);
void lanes_leave(struct lane_place *place);
/* Send an event of no command, behind the places that are reserved. */
void lanes_send(struct hub *hub, uint64_t set, const struct item *event);

#endif
