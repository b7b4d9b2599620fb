/*
 * blocked.h - one worker's clients that are in a blocking command.
 *
 * src/pubsub/README describes the protocol.
 */
#ifndef NODE_BLOCKED_BLOCKED_H
#define NODE_BLOCKED_BLOCKED_H

#include "pubsub/hash_index.h"
#include "pubsub/timer_heap.h"
#include "session/session.h"

struct letter;
struct worker;

struct blocked_clients {
    struct hash_index by_serial;
    struct timer_heap timers;
    uint64_t last_serial;
    uint64_t oldest_serial;   /* no client has an earlier one */
    struct renewal *renewals; /* owned, by node number; or NULL */
    uint64_t ring_view;       /* a hash of the map and of who is reachable */
};

/* cmd_host.block */
bool blocked_start(struct cmd_call *call, bool has_key);
/* Do what is due for a session that has `blocked` set. The reply, once there is
 * one, goes to the worker's buffer. */
void blocked_continue(struct worker *worker, struct session *session);
/* The session is closing. */
void blocked_forget(struct session *session);
/* CLIENT UNBLOCK. Return false if the session is not blocked. */
bool blocked_unblock(struct session *session, bool is_error);

/* Handle MAIL_WAKE or MAIL_CANCEL. */
void blocked_on_letter(struct worker *worker, const struct letter *letter);
/* Fire timers. */
void blocked_turn_end(struct worker *worker);
void blocked_tick(struct worker *worker);
/* Return INT64_MAX if nothing is due. */
int64_t blocked_deadline_ms(const struct worker *worker);

#endif
