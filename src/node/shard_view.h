/*
 * shard_view.h - keep the table of command/server/shards.h in step with the
 * ring.
 *
 * A slot's master is its primary. If that has no cluster-client-port, it is
 * another owner, or else any node, that has one. shard_map.h has the rules.
 */
#ifndef NODE_SHARD_VIEW_H
#define NODE_SHARD_VIEW_H

#include "base/base.h"

struct node;
struct node_config;

/* Does nothing unless cluster-client-port is set. Call it after ring_begin().
 */
void shard_view_start(struct node *node, const struct node_config *config);
void shard_view_end(struct node *node);
/* Worker 0. */
void shard_view_tick(struct node *node, int64_t now_ms);
/* Worker 0. Return true if cluster clients still use this node and another node
 * could take them. A node that is about to exit should redirect them first. */
bool shard_view_has_clients(const struct node *node, int64_t now_ms);
/* The same for a leave. It allows clients longer pauses, but only for a minute
 * after the last change of a master. */
bool shard_view_delays_leave(const struct node *node, int64_t now_ms);

#endif
