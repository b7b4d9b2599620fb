/*
 * shard_map.h - choose the masters and replicas that cluster clients see.
 *
 * Libraries rely on whatever is true of Redis Cluster's maps, so these maps
 * obey the same rules. tests/unit/node/test_shard_map.c checks them.
 *
 *  1. Every slot has one master, which is reachable.
 *  2. Nodes with the same facts show the same map, whatever they showed before.
 *  3. Every active owner is a master. Clients learn only of nodes with a slot,
 *     and one that knew a single node would not survive its crash.
 *  4. A node that is a master in two maps has a slot in both, however far apart
 *     they are. Redis reshards gradually, so a client may close a master's
 *     connections for good when the last slot that it knew there goes.
 *  5. A replica follows one master, under which CLUSTER SLOTS lists it too.
 *  6. A master with more than one slot has a follower. One for every master
 *     would leave an undivided ring with a single useful replica.
 *
 * For 3 and 4, each master has an anchor: a slot that depends only on its node
 * number. It forwards that slot's commands if it is not the primary.
 *
 * One rule of Redis does not hold: CLUSTER SLOTS can list a replica under
 * several masters, so that every zone has one.
 */
#ifndef NODE_SERVICES_SHARDS_SHARD_MAP_H
#define NODE_SERVICES_SHARDS_SHARD_MAP_H

#include "redis/command/server/cluster/shards.h"
#include "ring/map.h"

/* The nodes that have a cluster port. */
struct shard_roster {
    uint32_t self;
    struct shard_node *nodes; /* this node first; each follows itself */
    uint32_t count;
    uint16_t active[RING_NUMBERS]; /* the usable ones that may be primaries */
    uint32_t active_count;
    /* By node number. */
    bool is_usable[RING_NUMBERS];    /* listed and reachable */
    uint32_t health[RING_NUMBERS];   /* PEER_ flags of a usable node */
    uint16_t index_of[RING_NUMBERS]; /* in `nodes`; 0 for this node */
};

/* Call it in ascending order, for this node and each reachable one. */
void shard_map_add_usable(struct shard_roster *roster, uint32_t number,
                          uint32_t health);
/* On entry, `masters` has each slot's elected primary or RING_NOBODY. Replace
 * them as in struct shard_table, and fill in the nodes' derived fields. */
void shard_map_assign(const struct shard_roster *roster,
                      const struct ring_map *map, uint16_t *masters);
/* Return true if this node is a replica of the master. */
bool shard_map_replicates(const struct shard_roster *roster, uint16_t master);

#endif
