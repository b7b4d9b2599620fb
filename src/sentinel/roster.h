/*
 * roster.h - the nodes that take clients, and the choice among them.
 */
#ifndef SENTINEL_ROSTER_H
#define SENTINEL_ROSTER_H

#include "base/lock.h"
#include "command/server/role.h"
#include "member/member.h"

enum {
    ROSTER_ID_BYTES = 40,
    ROSTER_NAMES_MAX = 16,
    ROSTER_NAME_BYTES = 128,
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
    uint8_t tier;
    uint32_t number;
};

struct roster {
    struct roster_node *nodes; /* owned, ascending by number */
    uint32_t count;
};

/* One per node. No other lock is taken under `lock`. */
struct directory {
    struct lock lock;
    struct roster roster;
    /* Master names that clients have asked for, the most recent first. */
    char names[ROSTER_NAMES_MAX][ROSTER_NAME_BYTES + 1];
};

/* Return the node for this client, or NULL if none has that kind of port. */
const struct roster_node *roster_choose(const struct roster *roster,
                                        const struct client *client,
                                        bool is_tls);
/* The port is 0 if the node has none of that kind. */
struct node_address roster_address(const struct roster_node *node,
                                   const struct client *client, bool is_tls);
/* Return true if another node in no worse state than reserve is listed. */
bool roster_has_successor(const struct roster *roster);

#endif
