/*
 * config_handoff.h - give a node the CONFIG SETs that it has missed.
 *
 * The worker that relayed a change keeps a hint in memory, and sends the
 * directive's latest value once that node is reachable. A ring-wide directive
 * needs no hint, because gossip carries it.
 */
#ifndef NODE_VIEW_CONFIG_HANDOFF_H
#define NODE_VIEW_CONFIG_HANDOFF_H

#include "node/services/service/service.h"

/* The node has not answered this PART_CONFIG question. */
void config_handoff_add(struct worker *worker, uint16_t node,
                        struct bytes question);

extern const struct service config_handoff_service;

#endif
