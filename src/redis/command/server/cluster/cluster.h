/*
 * cluster.h - the Redis Cluster protocol, for clients of the cluster ports.
 *
 * The handlers refuse other clients, as Redis does with cluster mode off.
 */
#ifndef REDIS_COMMAND_SERVER_CLUSTER_CLUSTER_H
#define REDIS_COMMAND_SERVER_CLUSTER_CLUSTER_H

#include "redis/command/command.h"
#include "redis/command/server/cluster/shards.h"
#include "redis/command/server/connection/role.h"
#include "redis/command/txn/nested.h"

enum { CLUSTER_MOVED_ROOM = MEMBER_ADDRESS_MAX + 32 };

static inline bool
cluster_is_client(const struct cmd_call *call)
{
    return (call->client->flags & CLIENT_CLUSTER) != 0;
}

static inline bool
cluster_is_at_replica(const struct cmd_call *call)
{
    return (call->client->flags & CLIENT_AT_REPLICA) != 0;
}

/* Return true if a replica of the keys' master would redirect the command.
 * Clients send scripts that only read to replicas, also with plain EVAL. One
 * that does write is forwarded. */
static inline bool
cluster_needs_master(const struct cmd_call *call)
{
    return !(call->client->flags & CLIENT_READONLY) ||
           ((call->spec->flags & CMD_WRITE) && !nested_is_script(call->spec));
}

/* Return a bitmap of the slots that SCAN, KEYS, DBSIZE and RANDOMKEY leave to
 * other nodes, or NULL if they cover the whole ring, as CLUSTERSCAN does. */
static inline const _Atomic uint64_t *
cluster_foreign_slots(const struct cmd_call *call)
{
    const struct shards *shards = call->env->shared->shards;

    if (!cluster_is_client(call) ||
        strcmp(call->spec->name, "clusterscan") == 0)
        return NULL;
    if (!cluster_is_at_replica(call)) return shards->foreign;
    /* A client can drop a repeated key, but cannot correct a sum. */
    return strcmp(call->spec->name, "dbsize") == 0 ? shards->unfollowed
                                                   : shards->unscanned;
}

/* The gate of a cluster client's command. Return true, and write the MOVED
 * error, if the client should send the command to another node. */
bool cluster_redirects(struct cmd_call *call, char error[CLUSTER_MOVED_ROOM]);

/* Return true if the client should subscribe to this shard channel at another
 * node. */
bool cluster_channel_has_moved(const struct cmd_shared *shared,
                               const struct client *client,
                               struct bytes channel);
/* Fill in the role that a cluster client sees. */
void cluster_role(const struct cmd_call *call, struct role *role);

/* Both reply with an error when they return false: unless this is the cluster
 * port, and in a transaction, which may hold other slots' locks. */
bool cluster_is_enabled(struct cmd_call *call);
bool cluster_may_lock(struct cmd_call *call);

void cluster_asking(struct cmd_call *call);
void cluster_countkeysinslot(struct cmd_call *call);
void cluster_getkeysinslot(struct cmd_call *call);
void cluster_help(struct cmd_call *call);
void cluster_info(struct cmd_call *call);
void cluster_keyslot(struct cmd_call *call);
void cluster_myid(struct cmd_call *call);
void cluster_myshardid(struct cmd_call *call);
void cluster_nodes(struct cmd_call *call);
void cluster_readonly(struct cmd_call *call);
void cluster_readwrite(struct cmd_call *call);
void cluster_replicas(struct cmd_call *call);
void cluster_shards(struct cmd_call *call);
void cluster_slots(struct cmd_call *call);
void cluster_slot_stats(struct cmd_call *call);
/* Any subcommand that manages Redis's own cluster. */
void cluster_unsupported(struct cmd_call *call);

#endif
