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
    char index[2];               /* ITEM_TENURE's topic, if has_index */
    bool has_index;
};

/* Give the item the fields of ITEM_TENURE. It then borrows from `author`. */
void lanes_sign(struct item *item, const struct lane_author *author);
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
/* Return true if some set has rset_pin(). Takes no lock. */
bool lanes_have_pins(const struct hub *hub);
/* Return true if lanes_unpin() has a set to return. */
bool lanes_may_unpin(struct hub *hub);
/* Return a pinned set whose messages are at all reachable nodes, and forget its
 * pin. Return 0 if there is none. Call it under the sets' lock. */
uint64_t lanes_unpin(struct hub *hub);
/* Count the late messages, and the places that found the lanes full. */
uint64_t lanes_dropped(const struct hub *hub);
/* Return true while a write's messages have yet to get to a reachable node. */
bool lanes_have_messages(struct hub *hub);
/* The same for keyspace events. */
bool lanes_have_events(struct hub *hub);
/* Return true while a write on that slot waits for its messages to arrive. */
bool lanes_have_slot(struct hub *hub, uint32_t slot);
/* Make lanes_fill() take the messages too, and note that the set is pinned.
 * `slots` are the write's, in ascending order. Call it under the sets' lock. */
void lanes_add_messages(struct lane_place *place, struct lane_author author,
                        const uint16_t *slots, uint32_t slot_count);
/* Return the place of the request's messages, to await and leave, or NULL. */
struct lane_place *lanes_join(struct hub *hub, uint64_t request);
/* Return true, with the receipt, once the place is sent and any congestion that
 * it has met is over. Otherwise as hub_has_arrived(). */
bool lanes_has_sent(struct lane_place *place, uint32_t worker,
                    struct hub_receipt *receipt);
/* It changes when either of those two should be asked again. Takes no lock. */
uint64_t lanes_progress(const struct hub *hub);

#endif
