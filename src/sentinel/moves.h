/*
 * moves.h - take the clients off a node that departs or cannot serve.
 */
#ifndef SENTINEL_MOVES_H
#define SENTINEL_MOVES_H

#include "command/command.h"
#include "sentinel/roster.h"

/* Call it repeatedly for each client of a departing node. It appends MOVING
 * once, if the client has asked for it and can follow it. Returns true while
 * the node should wait for this client. */
bool moves_notify(struct client *client, const struct cmd_env *env,
                  struct directory *directory, struct reply *out);
/* How long a node waits for its clients at most. */
int64_t moves_grace_ms(const struct settings *settings);
/* Return true if the connection may have come through Sentinel, and would be
 * better off at another node. Administrators' connections are not. */
bool moves_is_application(const struct client *client);

#endif
