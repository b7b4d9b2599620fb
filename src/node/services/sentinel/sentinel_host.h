/*
 * sentinel_host.h - connect sentinel/ to the membership and the sessions.
 */
#ifndef NODE_SERVICES_SENTINEL_SENTINEL_HOST_H
#define NODE_SERVICES_SENTINEL_SENTINEL_HOST_H

#include "node/services/service/service.h"
#include "redis/command/command.h"

void failover_host_sentinel(struct cmd_call *call); /* for cmd_host */
void failover_host_role(const struct cmd_call *call, struct role *role);
void failover_host_take_name(struct node *node, struct bytes name);
/* Worker 0 of a node that stops or leaves. Return true while it should wait for
 * clients to follow MOVING. */
bool failover_host_has_clients(const struct node *node, int64_t now_ms);

/* Does nothing without sentinel-port, role-port and planned-moves. */
extern const struct service failover_host_service;

#endif
