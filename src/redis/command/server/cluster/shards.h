/*
 * shards.h - the ring as cluster clients see it.
 *
 * Every node with a cluster-client-port is a master. Its shard
 * is the slots that clients should send to it. The table only steers clients:
 * any node can run any command, so a stale entry costs a hop and nothing else.
 *
 * Clients allow an address one role. So a node is a replica at a second one,
 * its cluster-replica-port, and is one of every master whose slots it owns.
 *
 * Worker 0 writes the table (shards/shard_view.h). Any worker may read it, even
 * with slots locked.
 */
#ifndef REDIS_COMMAND_SERVER_CLUSTER_SHARDS_H
#define REDIS_COMMAND_SERVER_CLUSTER_SHARDS_H

#include "base/lock.h"
#include "cluster/member/member.h"
#include "ring/slot.h"

enum {
    SHARD_ID_BYTES = 40,
    SHARD_REPLICAS_MAX = 16,
    SHARD_SELF = 0, /* stands for this node's number */
    /* All nodes are assumed to know of a change after this time. */
    SHARD_SETTLE_MS = 2000,
};

struct shard_node {
    uint16_t number;
    uint16_t port, bus_port;
    uint16_t replica_port;  /* 0: none */
    uint16_t ordinary_port; /* port or tls-port */
    bool is_reachable, is_down, declines_slots;
    bool is_announced;           /* the operator gave the host: use it as is */
    char id[SHARD_ID_BYTES + 1]; /* "": use the process's run id */
    char host[MEMBER_ADDRESS_MAX + 1]; /* may be "" */
    char zone[MEMBER_NAME_MAX + 1];    /* likewise */
    /* Derived from the map: the active owners of its slots, by number, and how
     * many of those slots each has. */
    uint16_t replica_count, replicas[SHARD_REPLICAS_MAX];
    uint16_t replica_slots[SHARD_REPLICAS_MAX];
    uint16_t follows; /* its replica's master, where only one can be named */
};

struct shard_table {
    struct shard_node *nodes; /* owned; ascending by number, so self is first */
    uint32_t node_count;
    uint64_t epoch;               /* rises whenever a master changes */
    uint16_t masters[SLOT_COUNT]; /* numbers, all of which are in `nodes` */
};

struct shards {
    struct lock lock; /* guards `table`; no other lock is taken under it */
    struct shard_table table;
    _Atomic int64_t changed_ms; /* when a master last changed */
    _Atomic bool is_used; /* any worker sets it for a command that has keys */
    _Atomic uint32_t version; /* rises when `redirected` changes */
    /* Bitmaps of slots. */
    _Atomic uint64_t foreign[SLOT_COUNT / 64];    /* another node is master */
    _Atomic uint64_t redirected[SLOT_COUNT / 64]; /* and has been for a while */
    _Atomic uint64_t owned[SLOT_COUNT / 64];      /* this node has a copy */
    /* This node was the master before or during the slot's latest changes. */
    _Atomic uint64_t ceded[SLOT_COUNT / 64];
    /* This node is not a replica of the master. */
    _Atomic uint64_t unreplicated[SLOT_COUNT / 64];
    /* Nor has it ever followed that master. A client that keeps its old map
     * would otherwise scan none of the master's slots. */
    _Atomic uint64_t unscanned[SLOT_COUNT / 64];
    /* This node's replica does not follow the master now. */
    _Atomic uint64_t unfollowed[SLOT_COUNT / 64];
    /* A MOVED has lately made a client reload. Any worker sets these. */
    _Atomic uint64_t reloaded[SLOT_COUNT / 64];
};

static inline bool
shards_has(const _Atomic uint64_t *bitmap, uint32_t slot)
{
    uint64_t word =
        atomic_load_explicit(&bitmap[slot / 64], memory_order_relaxed);

    return (word >> slot % 64 & 1) != 0;
}

#endif
