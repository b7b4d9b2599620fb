/*
 * access.h - a node's part in ACL: it logs in new connections, applies changed
 * users to open ones, and holds clients back until it has the ring's users.
 *
 * A node that has just started or joined may lack users, or even think that the
 * default user is open. So the first frame of each link names the version of
 * the sender's newest user record. Until this node has one as new, its clients
 * get LOADING. A ring without users never waits.
 */
#ifndef NODE_ACCESS_H
#define NODE_ACCESS_H

#include "node/node.h"

struct access {
    struct lock lock;
    uint64_t heard_version; /* the highest that a peer has named */
    uint32_t comparisons;   /* of the catalog, while users are awaited */
    bool is_new;            /* it has not yet served this ring with its users */
    char name[NODE_NAME_BYTES];
};

void access_start(struct node *node, const struct node_config *config);
void access_end(struct node *node);

void access_open(struct worker *worker, struct client *client,
                 const struct open_info *info);
/* Close the connections that changes to users have made invalid. */
void access_review(struct worker *worker);
void access_tick(struct worker *worker);

/* Return the version to name on a new link, or 0. */
uint64_t access_version(struct node *node);
void access_hear(struct node *node, uint64_t version);
/* The catalog may have changed. `is_comparison`: a peer has answered one. */
void access_follow_catalog(struct node *node, bool is_comparison);
/* The node has joined another ring, and has demoted its catalog. */
void access_join(struct node *node);

/* For cmd_host. */
const char *access_read_file(struct cmd_call *call, struct buf *text);
const char *access_write_file(struct cmd_call *call, struct bytes text);
bool access_random(struct cmd_call *call, void *out, size_t size);

#endif
