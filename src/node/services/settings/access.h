/*
 * access.h - a node's part in ACL: it logs in new connections, applies changed
 * users to open ones, and holds clients back until it has the ring's users.
 *
 * A node that has just started or joined may lack users, or even think that the
 * default user is open. So the first frame of each link names the version of
 * the sender's newest user record. Until this node has one as new, its clients
 * get LOADING. A ring without users never waits. CONFIG SET requirepass is
 * awaited in the same way. The passwords of the nodes' configurations are in
 * that frame, so they arrive before any data can.
 */
#ifndef NODE_SERVICES_SETTINGS_ACCESS_H
#define NODE_SERVICES_SETTINGS_ACCESS_H

#include "bus/link.h"
#include "node/services/service/service.h"

struct diagnosis_sink;
struct wire_reader;

void access_start(struct node *node, const struct node_config *config);
void access_end(struct node *node);
/* A reload has found another requirepass in this node's files. */
void access_reload_password(struct node *node, struct bytes password,
                            int64_t wall_ms);

void access_open(struct worker *worker, struct client *client,
                 const struct open_info *info);
/* Close the connections that changes to users have made invalid. */
void access_review(struct worker *worker);
/* Warn while users outlast the files that defined them. On worker 0. */
void access_check(struct worker *worker, const struct diagnosis_sink *sink);

/* The part of the FEATURES frame that names this node's users and passwords.
 * If other fields follow, it leaves out none of its own. */
void access_put_announcement(struct node *node, const struct link *link,
                             bool is_followed, struct buf *out);
void access_take_announcement(struct node *node, struct link *link,
                              struct wire_reader *reader);
/* Without a ring secret, the bus accepts the present requirepass. */
void access_set_bus_password(struct node *node);
/* The catalog may have changed. `is_comparison`: a peer has answered one. */
void access_follow_catalog(struct node *node, bool is_comparison);
/* The node has joined another ring, and has demoted its catalog. */
void access_join(struct node *node);

/* For cmd_host. */
const char *access_read_file(struct cmd_call *call, struct buf *text);
const char *access_write_file(struct cmd_call *call, struct bytes text);
bool access_random(struct cmd_call *call, void *out, size_t size);

/* Apply what has changed in the users that this node's files define. */
void node_adopt_users(struct node *node, const struct user_list *users,
                      int64_t wall_ms);

extern const struct service access_service;

#endif
