/*
 * relay.h - run a server command on all nodes, and give its client one reply.
 *
 * A read waits for the nodes that are reachable, and a change for every node
 * that is not DOWN or restarting. The error names one that has failed. A change
 * is not undone then. Inside EXEC nothing can wait: a change is sent without an
 * answer, and a read covers this node.
 */
#ifndef NODE_VIEW_RELAY_H
#define NODE_VIEW_RELAY_H

#include "redis/command/command.h"

struct worker;

/* cmd_host.relay and cmd_host.clients */
void relay_run(struct cmd_call *call);
void relay_clients(struct cmd_call *call, const struct client_query *query);
/* Renew the subscription of the worker's monitors to the other nodes. */
void relay_tick(struct worker *worker);

#endif
