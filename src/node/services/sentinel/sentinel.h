/*
 * sentinel.h - the Redis Sentinel protocol, for clients of sentinel-port.
 */
#ifndef NODE_SERVICES_SENTINEL_SENTINEL_H
#define NODE_SERVICES_SENTINEL_SENTINEL_H

#include "node/services/sentinel/roster.h"
#include "redis/command/command.h"

/* Make it a Sentinel connection. sentinel_close() must follow. */
void sentinel_open(struct client *client);
void sentinel_close(struct client *client); /* any client */

/* Answer any request of such a connection. */
void sentinel_run(struct cmd_call *call, struct directory *directory);
/* The role of this node for a client of role-port. */
void sentinel_role(const struct cmd_call *call, struct directory *directory,
                   struct role *role);
/* TOPIC_MASTER_NAME: a client has asked another node for this master name.
 * After a leading space, which no name has, it is such a client's host. */
void sentinel_take_name(struct directory *directory, struct bytes name);

bool sentinel_is_subscribed(const struct client *client); /* any client */
/* Append the subscriber's events after a change of the roster. */
void sentinel_publish(struct client *client, const struct settings *settings,
                      struct directory *directory, struct reply *out);

#endif
