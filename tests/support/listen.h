/*
 * listen.h - listen on a host's first address.
 */
#ifndef SUPPORT_LISTEN_H
#define SUPPORT_LISTEN_H

#include "base/err.h"
#include "system/os/net/socket.h"

static inline int
socket_listen_tcp(struct socket_listener *listener, const char *host,
                  uint16_t port, int backlog, char why[256])
{
    if (socket_prepare_listener(listener, host, port, &listener->end, 1, why) ==
        0)
        return ERR_SYSTEM;
    return socket_listen_at(listener, backlog, why);
}

#endif
