/*
 * roster.h - the nodes that take clients, and the choice among them.
 */
#ifndef NODE_SERVICES_SENTINEL_ROSTER_H
#define NODE_SERVICES_SENTINEL_ROSTER_H

#include "base/lock.h"
#include "cluster/member/member.h"
#include "node/services/sentinel/askers.h"
#include "redis/command/server/connection/role.h"

enum {
    ROSTER_ID_BYTES = 40,
    ROSTER_NAMES_MAX = 16,
    ROSTER_NAME_BYTES = 128,
    ROSTER_SENIORS = 3,
};

/* Lower is better; see README. */
enum roster_tier {
    TIER_READY = 0,
    TIER_RESERVE = 1, /* a bit */
    TIER_REMOTE = 2,  /* a bit */
    TIER_DEPARTING = 4,
};

struct roster_node {
    struct member_endpoint endpoint; /* its host is set unless it is alone */
    char id[ROSTER_ID_BYTES + 1];
    bool is_self;
    bool is_announced; /* the host is client-announce-address: use it as is */
    bool is_senior;    /* among the oldest members of this data centre */
    uint8_t tier;
    uint32_t number;
};

struct roster {
    struct roster_node *nodes; /* owned */
    uint32_t count;
};

struct master_name {
    char text[ROSTER_NAME_BYTES + 1];
    int64_t share_ms; /* from when it may be sent to the other nodes again */
};

/* One per node. No other lock is taken under `lock`. */
struct directory {
    struct lock lock;
    struct roster roster;
    /* The nodes from before the latest changes, each in its best tier. */
    struct roster former;
    bool is_changing; /* events will soon be published */
    /* Master names that clients have asked for, the most recent first. */
    struct master_name names[ROSTER_NAMES_MAX];
    struct askers askers;
};

/* Return the node for this client, or NULL if none has that kind of port. */
const struct roster_node *roster_choose(const struct roster *roster,
                                        const struct client *client,
                                        bool is_tls);
/* The same among the nodes that have this port number; 0 stands for any. */
const struct roster_node *roster_choose_at(const struct roster *roster,
                                           const struct client *client,
                                           bool is_tls, uint16_t port);
/* The master on role-port. Its clients have a fixed list, which lacks the nodes
 * that joined later, so it is a senior node while one serves. */
const struct roster_node *roster_choose_listed(const struct roster *roster,
                                               const struct client *client,
                                               bool is_tls);
/* Return this node's port, or 0 if it is not listed. */
uint16_t roster_own_port(const struct roster *roster, bool is_tls);
/* The port is 0 if the node has none of that kind. */
struct node_address roster_address(const struct roster_node *node,
                                   const struct client *client, bool is_tls);
/* Add the nodes of `from`, except those that `to` has in a better tier. */
void roster_merge(struct roster *to, const struct roster *from);
/* Return true if another node in no worse state than reserve is listed. */
bool roster_has_successor(const struct roster *roster);

#endif
