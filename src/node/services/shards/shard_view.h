/*
 * shard_view.h - keep the table of command/server/cluster/shards.h in step with
 * the ring.
 *
 * A slot's master is its primary. If that has no cluster-client-port, it is
 * another owner, or else any node, that has one. shard_map.h has the rules.
 */
#ifndef NODE_SERVICES_SHARDS_SHARD_VIEW_H
#define NODE_SERVICES_SHARDS_SHARD_VIEW_H

#include "node/services/service/service.h"

/* Worker 0. Return true if cluster clients still use this node and another node
 * could take them. A node that is about to exit should redirect them first. */
bool shard_view_has_clients(const struct node *node, int64_t now_ms);
/* The same for a leave. It allows clients longer pauses, but only for a minute
 * after the last change of a master. */
bool shard_view_delays_leave(const struct node *node, int64_t now_ms);

/* Does nothing unless cluster-client-port is set. */
extern const struct service shard_view_service;

#endif
