/*
 * monitor.h - MONITOR, on one node or across the ring.
 */
#ifndef NODE_MESSAGES_MONITOR_H
#define NODE_MESSAGES_MONITOR_H

#include "node/services/service/service.h"

void monitor_command(struct cmd_call *call);
void monitor_show(void *worker, struct bytes line); /* on all workers */
void monitor_deliver(struct worker *worker,
                     bool is_relayed); /* MESSAGE_MONITOR */
void monitor_start(struct cmd_call *call);
/* RESET and the end of the connection end monitoring. */
void monitor_drop(struct worker *worker, struct session *session);
/* Return true if a monitor of this worker has the ring's view. */
bool monitor_wants_ring(const struct worker *worker);

extern const struct service monitor_service;

#endif
