/*
 * listeners.h - open the TCP listeners of `bind` and `bus-bind`, and choose the
 * address that the node announces. For use before loops_run.
 */
#ifndef SYSTEM_OS_NET_LISTENERS_H
#define SYSTEM_OS_NET_LISTENERS_H

#include "system/os/loop/loop.h"

enum listener_kind {
    LISTENER_PLAIN,
    LISTENER_TLS,
    LISTENER_CLUSTER,
    LISTENER_CLUSTER_TLS,
    LISTENER_REPLICA,
    LISTENER_REPLICA_TLS,
    LISTENER_SENTINEL,
    LISTENER_SENTINEL_TLS,
    LISTENER_ROLE,
    LISTENER_ROLE_TLS,
    LISTENER_BUS,
};

/*
 * Listen on one word of `bind` or `bus-bind`: an address, a wildcard, or every
 * local address of a host name. A leading '-' allows the address to be absent.
 * Increments *count for each address served. Logs the cause of any error.
 */
WARN_UNUSED int listeners_open(struct loops *loops, const char *word,
                               uint16_t port, int backlog,
                               enum listener_kind kind, uint32_t *count);
/* Return true if a bus (or client) listener accepts connections to `host`, a
 * numeric address. */
bool listeners_cover(const struct loops *loops, const char *host, bool is_bus);
/* Return the first bus listener that other machines can reach, or NULL. */
const struct socket_listener *listeners_public_bus(const struct loops *loops);
/*
 * Choose a host on which the bus listens. Prefer one that other machines can
 * reach, then one that also serves clients. Requires a bus listener.
 */
void listeners_choose_host(const struct loops *loops,
                           char out[SOCKET_HOST_ROOM]);

#endif
