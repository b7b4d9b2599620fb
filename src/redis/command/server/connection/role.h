/*
 * role.h - the replication role that a client sees in ROLE, INFO and HELLO.
 *
 * Every node is a master without replicas, except on role-port and with
 * cluster-replica-port. The role only steers clients.
 */
#ifndef REDIS_COMMAND_SERVER_CONNECTION_ROLE_H
#define REDIS_COMMAND_SERVER_CONNECTION_ROLE_H

#include "cluster/member/member.h"
#include "redis/command/command.h"

/* A node as one client can reach it. */
struct node_address {
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port;
};

struct role {
    bool is_replica;
    struct node_address master;    /* of a replica; port 0: it knows none */
    struct node_address *replicas; /* of a master; owned */
    uint32_t replica_count;
};

bool role_is_replica(const struct cmd_call *call);
/* The replication offset of every node, as this client sees it. */
int role_offset(const struct cmd_call *call);
/* Append the first lines of INFO replication. */
void role_info(const struct cmd_call *call, struct buf *out);

#endif
