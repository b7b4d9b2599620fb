/*
 * socket.h - listening sockets, accepted ones, and how their ends are called.
 *
 * What every connection shares (no Nagle delay, keep-alive) is set on the
 * listening socket: Linux copies it to accepted ones, so accepting costs one
 * system call. Listeners never use SO_REUSEPORT: a second server on a port
 * must fail.
 */
#ifndef SYSTEM_OS_NET_SOCKET_H
#define SYSTEM_OS_NET_SOCKET_H

#include "base/base.h"

#include <netinet/in.h>

enum {
    SOCKET_NAME_ROOM = 112,
    SOCKET_HOST_ROOM = 256,
    SOCKET_LISTENERS_MAX = 64
};

/* One end of a connection as the kernel names it. */
union socket_end {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct socket_listener {
    int fd;
    bool is_unix;
    bool is_bus;                 /* of other nodes, not of clients */
    bool is_tls;                 /* requires TLS of clients */
    bool is_cluster;             /* of cluster-client-port */
    bool is_replica;             /* of cluster-replica-port */
    bool is_sentinel;            /* of sentinel-port */
    bool is_role;                /* of role-port */
    char name[SOCKET_NAME_ROOM]; /* "127.0.0.1:6379", or the path */
    char host[SOCKET_HOST_ROOM]; /* TCP: as configured */
    union socket_end end;        /* TCP: the bound address */
};

/*
 * Listen in two steps. The first resolves `host`: an address, a host name, "*"
 * (all of IPv4) or "::*" (all of IPv6). It returns the number of addresses, or
 * 0. The second listens on listener->end, or returns ERR_SYSTEM. A failure sets
 * `why` and errno (EAFNOSUPPORT if the system lacks the protocol).
 */
uint32_t socket_prepare_listener(struct socket_listener *listener,
                                 const char *host, uint16_t port,
                                 union socket_end *ends, uint32_t room,
                                 char why[256]);
WARN_UNUSED int socket_listen_at(struct socket_listener *listener, int backlog,
                                 char why[256]);
/* A stale socket file is replaced, one that a server still answers on is not.
 * `mode` 0: as the umask has it. */
WARN_UNUSED int socket_listen_unix(struct socket_listener *listener,
                                   const char *path, unsigned mode, int backlog,
                                   char why[256]);
/* True if a listener can be reached from this machine alone. */
bool socket_listens_on_loopback(const struct socket_listener *listener);
/* Of a listener: what its connections will have. 0: off. */
void socket_keepalive(int fd, int64_t seconds);
/* A new connection, non-blocking; -1 and errno. */
int socket_accept(int fd, union socket_end *peer);
/* Close a connection after discarding some unread input, which would turn the
 * close into a reset and lose a refusal that is on its way. */
void socket_close_gently(int fd);
/* A connection under way, non-blocking: writable when it stands or has failed,
 * which socket_connect_error tells. -1 and errno. It originates from `source`
 * if that is not NULL and can be bound. */
int socket_connect(const union socket_end *peer, const union socket_end *source,
                   int64_t keepalive_s);
/* 0: it stands; else an errno. */
int socket_connect_error(int fd);
/* The addresses of a host, at most `room`; returns how many. An address is
 * never looked up; a name may take seconds, unless only_numbers: then it has
 * none. 0: `why` says why. */
uint32_t socket_resolve(const char *host, uint16_t port, bool only_numbers,
                        union socket_end *ends, uint32_t room, char why[256]);
/* Find an interface address of this family that other machines may reach. */
bool socket_interface_address(int family, union socket_end *end);
/* Return true if the address belongs to this machine; otherwise set errno. */
bool socket_can_bind(const union socket_end *end);
/* Parse a numeric address. Returns false for anything else. */
bool socket_parse(const char *host, union socket_end *end);
/* Format an address without its port. */
void socket_host(const union socket_end *end, char *out, size_t room);
bool socket_is_wildcard(const union socket_end *end);
/* Return true if a listener on `bound` accepts connections to the address of
 * `end`. Ports are ignored. */
bool socket_covers(const union socket_end *bound, const union socket_end *end);
bool socket_is_loopback(const union socket_end *end);
/* "ip:port" or "[v6]:port". */
void socket_name(const union socket_end *end, char out[SOCKET_NAME_ROOM]);
/* The same for this side of the connection `fd`. */
void socket_local_name(int fd, char out[SOCKET_NAME_ROOM]);
/* If the peer has closed this TCP connection, return how long ago its last data
 * arrived. Otherwise return -1. */
int64_t socket_closed_input_age_ms(int fd);

#endif
