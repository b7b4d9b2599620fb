/*
 * message_clients.h - publishers, writers and subscribers on three nodes.
 *
 * The oracles, for each subscriber:
 *
 * - No message arrives twice, or after NOQUORUM.
 * - A connection's answered messages arrive in order. Those that different
 *   nodes send may swap, if one of them crosses a troubled link.
 * - The numbers that scripts take from a counter arrive in order, also in a
 *   divided ring. Those of cross-node transactions do while nothing fails.
 * - No event arrives twice. In a calm period, each fits the state that the
 *   key's earlier events have left.
 * - Every answered message and event arrives, or the subscriber is
 *   disconnected. message_swarm.c says which faults may disconnect it.
 *
 * Each node also has four bystanders, who show whom a disconnection takes. The
 * last rule holds for that of the messages' channel too.
 */
#ifndef SIM_MESSAGE_CLIENTS_H
#define SIM_MESSAGE_CLIENTS_H

#include "sim/ordered_world.h"

enum { HOMES = 3, SENDERS = 2 * HOMES, EVENT_KEYS = 8 };

/* The bystanders: of keyspace events, of the channel that all messages use, and
 * of a channel and a pattern without any. */
enum { OF_EVENTS, OF_CHANNEL, OF_QUIET_CHANNEL, OF_QUIET_PATTERN, BYSTANDERS };
enum {
    EVERYBODY = (1 << BYSTANDERS) - 1,
    NOT_QUIET = 1 << OF_EVENTS | 1 << OF_CHANNEL
};

/* What the senders publish with. */
enum message_mix { MIX_ALL, MIX_NO_SCRIPTS, MIX_PLAIN };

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
    struct message_client bystanders[HOMES][BYSTANDERS];
    enum message_mix mix;
    struct buf messages;
    uint32_t connections, period;
    uint32_t first;     /* the period's first message */
    uint32_t unchained; /* a bit for each node that may lack one log */
    uint32_t hearers;   /* a bit for each node that must lose no message */
    /* For each node, a bit for each other that it reaches late. */
    uint32_t troubled[HOMES];
    int64_t stalled_ms[HOMES], lags_until_ms[HOMES]; /* by its threads */
    bool has_stalled; /* a node's threads, for so long that it falls behind */
    uint64_t tenures; /* at the start of the period */
    bool is_calm;
    uint64_t numbers, events, expired, evicted; /* that were checked */
    uint64_t delayed, closed; /* messages promised in trouble; subscribers */
};

/* Connect all that are not. The period has its own keys. */
void message_clients_begin(struct message_clients *all, bool is_calm);
void message_clients_work(struct message_clients *all, int64_t ms);
/* Let time pass without new commands. */
void message_clients_wait(struct message_clients *all, int64_t ms);
/* Wait for all replies and messages. */
void message_clients_rest(struct message_clients *all);
/* Return true if some set has had a new primary in this period. */
bool message_clients_have_failed_over(const struct message_clients *all);
/* Return the bystanders of this period's scripts and transactions that came
 * from one of the `homes`, or with `in_flight`, that met a change of primary.
 */
uint32_t message_clients_concerned(const struct message_clients *all,
                                   uint32_t homes, bool in_flight);
/* End a period. `allowed` has, for each node, a bit for each bystander that may
 * have been closed. Any of them allows that for its subscriber too. */
void message_clients_check_closed(struct message_clients *all,
                                  const uint32_t allowed[HOMES]);
void message_clients_end(struct message_clients *all);

#endif
