/*
 * moves.h - take the clients off a node that departs, cannot serve, or is no
 * longer their master.
 */
#ifndef NODE_SERVICES_SENTINEL_MOVES_H
#define NODE_SERVICES_SENTINEL_MOVES_H

#include "node/services/sentinel/roster.h"
#include "redis/command/command.h"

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
/* Return true if it is time to look for misplaced clients, `stable_ms` after a
 * node became ready or this one sick. */
bool moves_is_spreading(const struct settings *settings, int64_t stable_ms,
                        bool is_sick);
/* Return true if the connection is older than the roster, would go to another
 * node if it were closed, and would lose no state. */
bool moves_is_misplaced(const struct client *client, const struct cmd_env *env,
                        struct directory *directory, int64_t stable_ms);

#endif
