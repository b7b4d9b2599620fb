/*
 * monitor_relay.h - send this node's MONITOR lines to the nodes that watch it.
 */
#ifndef NODE_MESSAGES_MONITOR_RELAY_H
#define NODE_MESSAGES_MONITOR_RELAY_H

#include "node/services/service/service.h"

/* Send lines to a node for some seconds. Return false if too many get them. */
bool monitor_relay_subscribe(struct worker *worker, uint16_t node);
/* The line may be MONITOR_GAP. */
void monitor_relay_send(struct worker *worker, struct bytes line);

extern const struct service monitor_relay_service;

#endif
