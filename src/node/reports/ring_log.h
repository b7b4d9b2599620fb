/*
 * ring_log.h - writes what happens to the ring into this node's log, so that an
 * operator can follow an outage from any survivor: the members that stop, fail,
 * load and return, the slots that this node takes over, and a division.
 */
#ifndef NODE_REPORTS_RING_LOG_H
#define NODE_REPORTS_RING_LOG_H

#include "base/node_id.h"
#include "node/services/service/service.h"

/* Any worker: that run of a member has announced its shutdown. */
void ring_log_note_shutdown(struct node *node, uint32_t number,
                            const struct node_life *life);

extern const struct service ring_log_service;

#endif
