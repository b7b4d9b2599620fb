/*
 * log.h - what commit-log recovery needs to know about the node.
 */
#ifndef NODE_LOG_H
#define NODE_LOG_H

#include "node/node.h"

/* Return true if the saved membership gives this node's slots other owners.
 * Call it before the workers run. */
bool node_has_replicas(const struct node *node);

#endif
