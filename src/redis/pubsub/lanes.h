/*
 * lanes.h - send what a replica set's writes announce in the order of its log.
 *
 * A write reserves a place as its entry is appended, and fills it when it ends.
 * The hub sends the filled places at the front of the set's lane.
 */
#ifndef REDIS_PUBSUB_LANES_H
#define REDIS_PUBSUB_LANES_H

#include "redis/pubsub/hub.h"

struct lane_place;

/* The caller's locks must order this with the set's other writes. */
struct lane_place *lanes_reserve(struct hub *hub, uint64_t set);
/* Take the events among `items`. Call it exactly once, or the lane stops. */
void lanes_fill(struct lane_place *place, struct bytes items);
/* Instead of that, if this node cannot tell whether the entry will commit:
 * disconnect the subscribers of those items. */
void lanes_abandon(struct lane_place *place, struct bytes items);
void lanes_leave(struct lane_place *place);
/* Send events of no command, behind the places that are reserved. */
void lanes_send(struct hub *hub, uint64_t set, struct bytes events);

/* ---- messages ---- */

struct lane_author {
    uint64_t generation, tenure; /* see ITEM_TENURE */
    uint64_t request;            /* a hash of its set and number */
};

/* Return false in a ring with several data centres. */
bool lanes_carry_messages(const struct hub *hub);
/* In a pause, no write that may put messages in a lane is to begin. */
void lanes_pause(struct hub *hub, bool is_paused);
bool lanes_are_paused(const struct hub *hub);
/* Return false in a pause, and while a peer may have unknown subscribers.
 */
bool lanes_admit(struct hub *hub, int64_t now_ms);
/* Return false while a node that has just started could send keyspace events
 * before it knows their subscribers. */
bool lanes_admit_events(struct hub *hub, int64_t now_ms);
/* The set that has rset_pin(), or 0. Change it under the sets' lock. */
uint64_t lanes_pinned_set(const struct hub *hub);
void lanes_note_pin(struct hub *hub, uint64_t set);
/* Count the late messages, and the places that found the lanes full. */
uint64_t lanes_dropped(const struct hub *hub);
/* Return true while a write's messages have yet to get to a reachable node. */
bool lanes_have_messages(struct hub *hub);
/* Make lanes_fill() take the messages too. */
void lanes_add_messages(struct lane_place *place, struct lane_author author);
/* Return the place of the request's messages, to await and leave, or NULL. */
struct lane_place *lanes_join(struct hub *hub, uint64_t request);
/* Return true, with the receipt, once the place is sent and any congestion that
 * it has met is over. Otherwise as hub_has_arrived(). */
bool lanes_has_sent(struct lane_place *place, uint32_t worker,
                    struct hub_receipt *receipt);
/* It changes when either of those two should be asked again. Takes no lock. */
uint64_t lanes_progress(const struct hub *hub);

#endif
