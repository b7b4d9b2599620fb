/*
 * queries.h - carry out the queries of command/peer_query.h, by mail.
 *
 *     MAIL_QUESTION   u16 node | u8 worker | u64 id | u8 topic | question
 *     MAIL_ANSWER     u16 node | u8 worker | u64 id | u8 topic | answer
 *
 * Node and worker are the sender's. A question with id 0 wants no answer.
 */
#ifndef NODE_MESSAGES_QUERIES_H
#define NODE_MESSAGES_QUERIES_H

#include "base/dlist.h"
#include "node/services/service/mail.h"
#include "node/services/service/service.h"
#include "redis/command/peer_query.h"

struct exchange;

/* The members of cmd_host with the same names. */
void queries_ask_peers(struct cmd_call *call, const struct peer_query *query);
bool queries_await_peers(struct cmd_call *call, const struct peer_query *query);
bool queries_exchange(struct cmd_call *call, struct exchange *exchange);
void queries_tell_peers(struct cmd_call *call, enum peer_topic topic,
                        struct bytes question);

/* Have this node act on a question, as a peer would. */
void queries_tell_self(struct worker *worker, enum peer_topic topic,
                       struct bytes question);

/* Receives the answers of queries_gather. */
struct gathering {
    void (*take)(void *self, uint16_t node, struct bytes answer);
    void (*end)(void *self);
    void *self;
    /* Return true while a node's answer is wanted, also for this node. NULL:
     * those of the other reachable nodes. */
    bool (*awaits)(void *self, uint16_t node);
    /* Called before `end` for each awaited node that was silent. May be NULL.
     */
    void (*miss)(void *self, uint16_t node);
    bool is_delayed; /* the question need not leave before the next tick */
    /* A node drops its answer if it has no usable link. Set this if the
     * question is safe to repeat. */
    bool is_repeated;
};

/* Query the other nodes for no client. `end` is called exactly once, possibly
 * before this returns. With `awaits` it is always called later, and the caller
 * must keep to queries_have_room(). */
void queries_gather(struct worker *worker, enum peer_topic topic,
                    struct bytes question, int64_t timeout_ms,
                    const struct gathering *gathering);
bool queries_have_room(const struct worker *worker);

/* The session is closing. */
void queries_forget(struct worker *worker, const struct session *session);

void queries_turn_end(struct worker *worker);

extern const struct service queries_service;

#endif
