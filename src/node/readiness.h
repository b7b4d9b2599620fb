/*
 * readiness.h - whether an orchestrator may send clients to this node, and go
 * on to restart the next one.
 */
#ifndef NODE_READINESS_H
#define NODE_READINESS_H

#include "base/timing.h"
#include "node/node.h"
#include "node/services/service/service.h"

/* Worker 0 of a ring, after the sets' tick and before loading ends. */
void readiness_update(struct worker *worker);
/* Return why the node is not ready, in the words of /readyz, or NULL if it is.
 * Any thread. */
const char *readiness_obstacle(const struct node *node);

/* A proxy takes seconds to notice a restart, and direct clients reconnect at
 * once. So a restarted member may postpone commands while it loads, for at
 * most READINESS_RECONNECT_MS from its start. Any worker. */
bool readiness_is_reconnecting(const struct worker *worker);
/* See await_ring in struct cmd_host. */
bool readiness_await_ring(struct cmd_call *call);

extern const struct service readiness_service;

#endif
