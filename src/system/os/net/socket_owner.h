/*
 * socket_owner.h - find out which account has the other end of a local TCP
 * connection. Any account can use loopback, so the bus needs this to tell the
 * operator's own nodes from those of other users.
 */
#ifndef SYSTEM_OS_NET_SOCKET_OWNER_H
#define SYSTEM_OS_NET_SOCKET_OWNER_H

#include "base/base.h"

/* An IPv6 or IPv4-mapped address, and a port; both in network order. */
enum { SOCKET_END_BYTES = 18 };

enum socket_owner {
    SOCKET_OWNER_UNKNOWN, /* as on another machine, or after a close */
    SOCKET_OWNER_SELF,    /* this process's account */
    SOCKET_OWNER_OTHER,
};

/* A connection has no owner until it is accepted, so call this once the peer
 * has sent something. */
enum socket_owner socket_owner(int fd);
/* The same from /proc alone. It is slow, and socket_owner() uses it only where
 * the kernel has no sock_diag. */
enum socket_owner socket_owner_from_proc(int fd);
/* Write the caller's end and then the answerer's, as both see them if no proxy
 * is between them. Return false if the connection has ended. */
bool socket_owner_ends(int fd, bool is_caller,
                       uint8_t out[2 * SOCKET_END_BYTES]);

#endif
