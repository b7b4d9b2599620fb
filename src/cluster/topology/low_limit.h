/*
 * low_limit.h - recognise a limit on memory or disk that must be a mistake.
 *
 * Eviction removes a key from all copies, so the smallest owner bounds the
 * ring. One node's `4mb` for `4gb` would empty every node.
 */
#ifndef CLUSTER_TOPOLOGY_LOW_LIMIT_H
#define CLUSTER_TOPOLOGY_LOW_LIMIT_H

#include "cluster/member/member.h"

/* The capacity of a node is its disk tier's, or else its maxmemory. */
struct low_limit {
    uint64_t capacity_bytes;
    uint64_t room_bytes; /* the part of it that can hold data */
    bool is_disk;
};

enum low_limit_verdict {
    LOW_LIMIT_UNKNOWN, /* no other owner has published its figures */
    LOW_LIMIT_FINE,
    /* It is under an eighth of what the files of most other owners give, and
     * cannot hold a quarter of this node's share of the data. */
    LOW_LIMIT_ABSURD,
};

/* Judge a limit for this node, which may still have to join. `replicas` count
 * until there is a layout. With LOW_LIMIT_ABSURD, *share_bytes is an estimate
 * of that share. */
enum low_limit_verdict low_limit_judge(const struct members *members,
                                       const struct ring_replicas *replicas,
                                       struct low_limit limit,
                                       uint64_t *share_bytes);

#endif
