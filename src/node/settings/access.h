/*
 * access.h - a node's part in ACL: it logs in new connections, applies changed
 * users to open ones, and holds clients back until it has the ring's users.
 *
 * A node that has just started or joined may lack users, or even think that the
 * default user is open. So the first frame of each link names the version of
 * the sender's newest user record. Until this node has one as new, its clients
 * get LOADING. A ring without users never waits. CONFIG SET requirepass is
 * awaited in the same way. The passwords of the nodes' configurations are in
 * that frame, so they arrive before any data can, at every feature level.
 */
#ifndef NODE_SETTINGS_ACCESS_H
#define NODE_SETTINGS_ACCESS_H

#include "bus/link.h"
#include "node/node.h"

struct bus_link;
struct frame;
struct access {
    struct lock lock;
    /* The highest versions that a peer has named. */
    uint64_t heard_users, heard_password;
    uint32_t comparisons; /* of the catalog, while users are awaited */
    bool is_new;          /* it has not yet served this ring with its users */
    bool has_warned;      /* worker 0: about an open default user */
    char name[NODE_NAME_BYTES];
    struct link_keys keys;
};

void access_start(struct node *node, const struct node_config *config);
/* Call once the node has its ring, or is known to have none. */
void access_begin(struct node *node);
void access_end(struct node *node);
/* A reload has found another requirepass in this node's files. */
void access_reload_password(struct node *node, struct bytes password,
                            int64_t wall_ms);

void access_open(struct worker *worker, struct client *client,
                 const struct open_info *info);
/* Close the connections that changes to users have made invalid. */
void access_review(struct worker *worker);
void access_tick(struct worker *worker);

/* Announce the supported feature level, and the versions of this node's users.
 * This must be the first frame on an open link, and may be repeated. */
void access_send_features(struct worker *worker, struct bus_link *link);
void access_take_features(struct worker *worker, struct bus_link *link,
                          const struct frame *frame);
/* The catalog may have changed. `is_comparison`: a peer has answered one. */
void access_follow_catalog(struct node *node, bool is_comparison);
/* The node has joined another ring, and has demoted its catalog. */
void access_join(struct node *node);

/* For cmd_host. */
const char *access_read_file(struct cmd_call *call, struct buf *text);
const char *access_write_file(struct cmd_call *call, struct bytes text);
bool access_random(struct cmd_call *call, void *out, size_t size);

#endif
