/*
 * own_call.h - run a command for the server itself, without a session.
 *
 * Only for commands that name no keys and reply at once. The call is not
 * counted in the statistics, logged as slow, or shown to monitors.
 */
#ifndef NODE_SERVICES_SERVICE_OWN_CALL_H
#define NODE_SERVICES_SERVICE_OWN_CALL_H

#include "node/services/service/host.h"
#include "redis/command/server/config_cmd.h"

/*
 * Append the reply, and return false if it is an error. With a client, the
 * command must pass that client's authentication and permission checks. NULL
 * skips them. Call it on the worker's thread.
 */
bool own_call_run(struct worker *worker, struct client *client,
                  const struct bytes *args, uint32_t count,
                  struct reply *reply);
/* Run CONFIG SET likewise, without a client. After false, `failure` says why.
 */
bool own_call_config_set(struct worker *worker, const struct bytes *args,
                         uint32_t count, struct config_failure *failure);

#endif
