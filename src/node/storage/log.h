/*
 * log.h - what commit-log recovery needs to know about the node.
 */
#ifndef NODE_STORAGE_LOG_H
#define NODE_STORAGE_LOG_H

#include "node/node.h"

/* Return true if the saved membership gives this node's slots other owners.
 * Call it before the workers run. */
bool node_has_replicas(const struct node *node);

struct set_recovery;

/* Return true if the node runs replica sets. A log that it keeps across
 * restarts must then be read with persist/set_recovery.h. */
bool node_has_ring(const struct node *node);
/* Return true once the node serves keys, its sets run, and it has nothing left
 * to deliver to them. */
bool node_has_joined_copies(const struct node *node);
/* Give such a node its log, before the log's first task and node_set_log().
 * Takes ownership of the finished `recovery`. */
void node_order_log(struct node *node, struct log *log,
                    struct set_recovery *recovery, int64_t wall_ms);
/* The same for CONFIG SET appendonly yes, with an empty log and recovery. */
void node_begin_ordered_log(struct node *node, struct log *log,
                            struct set_recovery *recovery, int64_t wall_ms);
/* Call before such a log is closed while the node runs. */
void node_end_ordered_log(struct node *node, int64_t wall_ms);

#endif
