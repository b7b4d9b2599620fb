/*
 * probe.h - ask other nodes which bus protocol they speak, before this node
 * listens or writes anything. The handshake is not completed, so a peer's
 * membership does not change.
 */
#ifndef SYSTEM_SERVER_PROBE_H
#define SYSTEM_SERVER_PROBE_H

#include "system/os/loop/loop.h"

struct probe_target {
    const char *host;
    uint16_t port;
};

/* Return a target at which a node of this ring runs release 0.1, or NULL. One
 * that does not answer within two seconds counts as stopped. */
const struct probe_target *probe_find_old(const struct probe_target *targets,
                                          uint32_t count, const char *ring_name,
                                          struct loops *loops);

#endif
