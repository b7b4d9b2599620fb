/*
 * blocked.h - one worker's clients that are in a blocking command.
 *
 * src/redis/pubsub/README describes the protocol.
 */
#ifndef NODE_SERVICES_BLOCKED_BLOCKED_H
#define NODE_SERVICES_BLOCKED_BLOCKED_H

#include "node/services/service/service.h"

/* cmd_host.block */
bool blocked_start(struct cmd_call *call, bool has_key);
/* Do what is due for a session that has `blocked` set. The reply, once there is
 * one, goes to the worker's buffer. */
void blocked_continue(struct worker *worker, struct session *session);
/* The session is closing. */
void blocked_forget(struct session *session);
/* CLIENT UNBLOCK. Return false if the session is not blocked. */
bool blocked_unblock(struct session *session, bool is_error);

/* Fire timers. */
void blocked_turn_end(struct worker *worker);

extern const struct service blocked_service;

#endif
