/*
 * config_handoff.h - give a node the CONFIG SETs that it has missed.
 *
 * The worker that relayed a change keeps a hint in memory, and sends the
 * directive's latest value once that node is reachable. A ring-wide directive
 * needs no hint, because gossip carries it.
 *
 * The node takes a hint only if it has the value that the change replaced here.
 * So its operator's edit wins, and a smaller machine keeps its maxmemory. Each
 * change has its own hint, because the node may have got an earlier one without
 * answering. A node of release 1.0 refuses all hints.
 */
#ifndef NODE_VIEW_CONFIG_HANDOFF_H
#define NODE_VIEW_CONFIG_HANDOFF_H

#include "node/services/service/service.h"
#include "storage/version/stamp.h"

/* The node has not answered a change. `replaced` is config_order_prepare()'s.
 */
void config_handoff_add(struct worker *worker, uint16_t node,
                        struct bytes replaced, struct stamp version);

extern const struct service config_handoff_service;

#endif
