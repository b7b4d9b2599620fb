/*
 * message_clients.h - publishers, writers and subscribers on three nodes.
 *
 * The oracles, for each subscriber:
 *
 * - No message arrives twice, or after NOQUORUM.
 * - A connection's answered messages arrive in order.
 * - So do the numbers that scripts take from a counter, while there is one log.
 * - No event arrives twice.
 * - Without a failure, no answered message is lost between nodes that stay up.
 *   Until the primary changes, no event is lost either, and each fits the state
 *   that the key's earlier events have left.
 * - A failure loses no message of a script or transaction that the primary has
 *   answered before.
 * - A rival can depose a new primary before a write has committed, and then
 *   answers without the write's messages. That is excused in the new sets of a
 *   division, and in a stop once there has been a second candidate.
 */
#ifndef SIM_MESSAGE_CLIENTS_H
#define SIM_MESSAGE_CLIENTS_H

#include "sim/ordered_world.h"

enum { HOMES = 3, SENDERS = 2 * HOMES, EVENT_KEYS = 8 };

/* Which answered messages must reach the hearers. */
enum promise {
    PROMISE_ALL,
    PROMISE_UNTIL_RIVAL, /* then as PROMISE_KEYLESS */
    PROMISE_KEYLESS,
    PROMISE_LOGGED, /* those that the primary sends */
    PROMISE_NONE,
};

struct message_client {
    struct message_clients *all;
    struct sim_conn *conn;
    uint32_t node, connection;
    struct buf in;
    struct buf due;   /* a sender's: a message's index for each reply, or -1 */
    struct buf heard; /* a subscriber's */
    bool is_present[EVENT_KEYS];
};

struct message_clients {
    struct ordered_world *world;
    struct message_client senders[SENDERS], subscribers[HOMES];
    struct buf messages;
    uint32_t connections, period;
    uint32_t unchained; /* a bit for each node that may lack one log */
    uint32_t hearers;   /* a bit for each node that must lose no message */
    uint64_t tenure;
    uint64_t elections[HOMES]; /* in which each stood before the period */
    bool is_calm;
    enum promise promise;
    uint64_t numbers, events, expired, evicted; /* that were checked */
};

/* Connect all that are not. The period has its own keys. */
void message_clients_begin(struct message_clients *all, bool is_calm);
void message_clients_work(struct message_clients *all, int64_t ms);
/* Wait for all replies and messages. */
void message_clients_rest(struct message_clients *all);
void message_clients_end(struct message_clients *all);

#endif
