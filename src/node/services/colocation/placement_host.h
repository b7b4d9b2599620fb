/*
 * placement_host.h - runs topology/mover.h on this node's store and
 * sets.
 *
 * Worker 0 applies the layout's placement, confirms rounds, and on the leader
 * sends the commands that move keys.
 */
#ifndef NODE_SERVICES_COLOCATION_PLACEMENT_HOST_H
#define NODE_SERVICES_COLOCATION_PLACEMENT_HOST_H

#include "cluster/topology/key_rules/rule_plan.h"
#include "node/services/service/service.h"

struct client;
struct ring;

/* Applies the saved placement. Call before the log is loaded. */
void placement_host_start(struct ring *ring);
/* Call after it, if the store has a placement. */
void placement_host_after_load(struct node *node);

/* Worker 0: apply the present layout, before the sets follow it. */
void placement_host_follow(struct worker *worker);
/* Any worker, after its coordinator's turn. */
void placement_host_turn(struct worker *worker);
/* Have the mover run in worker 0's next turn. */
void placement_host_rouse(struct ring *ring);
/* Return true for the client that moves keys, which has no session. */
bool placement_host_is_client(const struct ring *ring,
                              const struct client *client);
/* A client has a reply. Return true if it is the one that moves keys. */
bool placement_host_collects(struct ring *ring, const struct client *client);

/* Ask for a change. The client gets its reply when that has ended. An error
 * begins with `lead`, a static text. */
void placement_host_ask(struct cmd_call *call, const struct rule_change *change,
                        const char *lead);
/* CONFIG SET pinned-databases. The reply comes when the keys have moved. */
void pinned_set(struct cmd_call *call, struct bytes value);
/* Ask for one of the ring's own changes, unless another request is open. */
void placement_host_offer(struct worker *worker,
                          const struct rule_change *change);
bool placement_host_is_idle(const struct ring *ring);
/* Return true while restored keys may be outside their slots. */
bool placement_host_is_rescuing(const struct node *node);
struct rule_limits placement_host_limits(const struct ring *ring);

extern const struct service placement_host_service;

#endif
