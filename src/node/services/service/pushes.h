/*
 * pushes.h - turn the items of a worker's queue into pushes to its clients.
 */
#ifndef NODE_SERVICES_SERVICE_PUSHES_H
#define NODE_SERVICES_SERVICE_PUSHES_H

#include "node/services/service/service.h"
#include "session/session.h"

/* Its steps tell tracking clients the names of their stale keys. */
extern const struct service pushes_service;

/* `running` is the session whose turn it is, or NULL. It must be between two
 * commands. */
void pushes_deliver(struct worker *worker, struct bytes items,
                    struct session *running);
/* Push complete frames to a client, between turns. */
void pushes_send(struct worker *worker, struct session *session,
                 const struct reply *text);
/* After slots have moved, end cluster clients' subscriptions to their shard
 * channels, and push `sunsubscribe`. Call it between turns. */
void pushes_end_moved(struct worker *worker, uint32_t *seen_version);

#endif
