/*
 * backlog.h - speed up a worker whose busy queue is listed after a key of
 * another replica set.
 */
#ifndef NODE_SERVICES_BLOCKED_BACKLOG_H
#define NODE_SERVICES_BLOCKED_BACKLOG_H

#include "node/services/service/api.h"
#include "redis/command/saved_call.h"

/* A bundle has popped this key without waiting. The session's next pop aims at
 * it at once, and the ring may learn to co-locate the command's keys. */
void backlog_note(struct worker *worker, struct session *session,
                  const struct saved_call *command, uint32_t key);

#endif
