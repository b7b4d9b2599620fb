/*
 * cluster_compat.h - workarounds for cluster clients that mishandle MOVED.
 *
 * Clients are recognized by the name that they give. phpredis gives none, so
 * other nameless clients can be mistaken for it.
 */
#ifndef REDIS_COMMAND_SERVER_CLUSTER_CLUSTER_COMPAT_H
#define REDIS_COMMAND_SERVER_CLUSTER_CLUSTER_COMPAT_H

#include "cluster/member/member.h"
#include "redis/command/command.h"

/* Call this for every command of a cluster client. */
void cluster_compat_note(const struct cmd_call *call);

/* Return true if cluster-replica-port is set. */
bool cluster_compat_has_replica_port(const struct cmd_shared *shared);

/* The address in a MOVED whose purpose is that the client reloads its map. */
enum cluster_reload {
    RELOAD_NONE,
    RELOAD_AT_MASTER,  /* the slot's, even if that is this node */
    RELOAD_AT_REPLICA, /* this node's */
    RELOAD_AT_ALIAS,   /* likewise */
};

/* A connection gets at most one such MOVED after each change. */
enum cluster_reload cluster_compat_reloads(const struct cmd_call *call,
                                           uint32_t slot);
/* Return true if a replica's MOVED should name its own node, whichever is the
 * slot's master, because the client may have followed RELOAD_AT_REPLICA. */
bool cluster_compat_sends_back(const struct cmd_call *call);
/* Return false to serve a command whose slot has another master. */
bool cluster_compat_redirects(const struct cmd_call *call, uint32_t slot);

/* Return true if a shard subscription should end when its slot moves. */
bool cluster_compat_resubscribes(const struct cmd_shared *shared,
                                 const struct client *client);

/* Return true if a master without replicas should be listed as its own.
 * phpredis 5.3 crashes when one without any redirects it to a new node. */
bool cluster_compat_needs_replica(const struct cmd_call *call);
/* Return true if this CLUSTER SLOTS should list aliases as replicas. */
bool cluster_compat_lists_aliases(const struct cmd_call *call);

/* Replace the host with another spelling of it. Return false, and leave it
 * unchanged, if there is none. */
bool cluster_compat_alias(char host[MEMBER_ADDRESS_MAX + 1]);

/* With cluster-zone-replicas, valkey-glide's replicas are at their ordinary
 * ports. Return true if CLUSTER SLOTS should list them. */
bool cluster_compat_lists_replicas(const struct cmd_call *call);
/* A cluster command has come over another port. If its client gets replicas,
 * make the connection a cluster client of a replica. */
void cluster_compat_adopt(const struct cmd_call *call);

#endif
