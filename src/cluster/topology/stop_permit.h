/*
 * stop_permit.h - the permit to stop a node: mutual exclusion that expires.
 *
 * A node asks every other member. A member agrees only if it serves, and
 * neither holds nor seeks the permit itself. One that holds it refuses the
 * request. The caller must then check that the ring can do without this node
 * and without every member that has not agreed.
 *
 * Of several holders, consider the one that asked last. The others held or
 * sought the permit by then, so they did not agree, and its check counted them
 * all as stopped. This needs no majority, no saved state and no common clock.
 *
 *   NONE --ask--> ASKING --all answered, or time is up--> ANSWERED
 *                    |                                       | decide
 *                    +--a rival--> REFUSED        unsafe: NONE, safe: HELD
 *
 * Every state returns to NONE when its time is up.
 *
 * Source: Ricart and Agrawala, "An Optimal Algorithm for Mutual Exclusion in
 * Computer Networks" (1981). Here a member refuses instead of deferring.
 */
#ifndef CLUSTER_TOPOLOGY_STOP_PERMIT_H
#define CLUSTER_TOPOLOGY_STOP_PERMIT_H

#include "base/bytes.h"
#include "ring/map.h"

enum {
    PERMIT_ASK_MS = 1000, /* then a member without an answer is absent */
    PERMIT_RESULT_MS =
        2000, /* how long a result waits for stop_permit_decide */
};

/* The first byte of a message. The values follow enum vote_message. */
enum stop_permit_message {
    PERMIT_REQUEST = 7,
    PERMIT_AGREE,
    PERMIT_TAKEN,
    PERMIT_NOT_SERVING
};

enum stop_permit_state {
    PERMIT_NONE,
    PERMIT_ASKING,
    PERMIT_REFUSED,
    PERMIT_ANSWERED,
    PERMIT_HELD
};

/* What is known about a member in the current round. */
enum stop_permit_peer {
    PERMIT_PEER_ABSENT,
    PERMIT_PEER_ASKED,
    PERMIT_PEER_AGREED
};

/* Zero it, then set the first three fields. The others are read-only. */
struct stop_permit {
    /* The message is borrowed. It may be lost, delayed or duplicated. */
    void (*send)(void *self, uint32_t to, struct bytes message);
    void *self;
    uint64_t round; /* start it at a random value in each process run */

    enum stop_permit_state state;
    int64_t until_ms; /* the end of that state */
    uint32_t number;  /* of this node, as of stop_permit_ask */
    uint32_t rival;   /* PERMIT_REFUSED: the node that holds or seeks it */
    bool is_serving;
    uint8_t peers[RING_NUMBERS]; /* enum stop_permit_peer, by node number */
};

/* `is_serving` is false while this node starts, catches up or stops. */
void stop_permit_tick(struct stop_permit *permit, int64_t now_ms,
                      bool is_serving);
/* Start a round in state PERMIT_NONE. `peers` marks the members to ask, and as
 * agreed those that cannot hold a permit. */
void stop_permit_ask(struct stop_permit *permit, uint32_t number,
                     const uint8_t peers[RING_NUMBERS], int64_t now_ms);
/* Return false if the message is malformed. */
bool stop_permit_receive(struct stop_permit *permit, uint32_t from,
                         struct bytes message);
/* Give the verdict on `peers` as they were in `round`. Return true if the
 * permit is now held, at least until `until_ms`. An unsafe verdict ends the
 * round, but does not revoke a permit that is already held. */
bool stop_permit_decide(struct stop_permit *permit, uint64_t round,
                        bool is_safe, int64_t until_ms);
/* Give up the permit or the round. */
void stop_permit_release(struct stop_permit *permit);

#endif
