/*
 * loop.h - drives a node: each worker has its own epoll set.
 *
 * Knows sockets, time and threads, not commands. All threads wait on the same
 * listeners; the one that accepts hands the connection to the worker with the
 * fewest. Worker 0 also reads signals and gives the process its ticks. A worker
 * can change threads between turns (runner.h).
 */
#ifndef SYSTEM_OS_LOOP_LOOP_H
#define SYSTEM_OS_LOOP_LOOP_H

#include "node/node.h"
#include "system/os/net/socket.h"
#include "system/os/net/tls_context.h"

enum { LOOP_WORKERS_MAX = 64 };

struct log_reads;
struct loops;

/* Called by worker 0. */
struct loop_hooks {
    void (*signalled)(void *self, int number);
    /* every 100 ms: returns the resident memory, 0 if unknown */
    uint64_t (*ticked)(void *self);
    void *self;
    /* Once, when all workers exist and none serves yet. May be NULL. */
    void (*started)(void *self);
};

/* ERR_SYSTEM when descriptors ran out (errno). The hooks are copied. */
WARN_UNUSED int loops_new(struct loops **loops, uint32_t worker_count,
                          const struct loop_hooks *hooks);
void loops_free(struct loops *loops); /* NULL is fine; closes listeners */
/* Takes the listener's descriptor; before loops_run. What comes to one that
 * is_bus is another node. ERR_LIMIT: too many. */
WARN_UNUSED int loops_listen(struct loops *loops,
                             const struct socket_listener *listener);
/* "epoll" or "io_uring": what the workers will use. */
const char *loops_api(const struct loops *loops);
/*
 * Serves until loops_stop; then flushes, closes all sessions and joins the
 * threads. `signal_fd` gives signals (signals.h). ERR_SYSTEM: a thread could
 * not be started; errno says why.
 */
WARN_UNUSED int loops_run(struct loops *loops, struct node *node,
                          int signal_fd);
/* Return a worker's CPU time since the last call with this `total_us`, which
 * starts at 0. A turn in progress counts with its length. Any thread. */
uint64_t loops_busy_us(const struct loops *all, uint32_t worker,
                       uint64_t *total_us);
/* Return the last worker that is between turns, or else the one whose turn is
 * the youngest. Worker 0 has the most background work. Any thread. */
uint32_t loops_idlest_worker(const struct loops *all);
/* A graceful stop; any thread, repeated calls are fine. */
void loops_stop(struct loops *loops);
/* tcp-keepalive of connections to come, both ways; any thread. */
void loops_keepalive(struct loops *loops, int64_t seconds);
/* Set the source address of future bus connections; "" lets the kernel choose.
 * Logs a warning if it is unusable. Any thread; blocks to resolve a name. */
void loops_set_source(struct loops *loops, const char *host);

enum loop_tls_role {
    LOOP_TLS_CLIENTS,
    LOOP_TLS_BUS_SERVER,
    LOOP_TLS_BUS_CLIENT,
    LOOP_TLS_ADMIN,
    LOOP_TLS_ROLES
};

struct loop_tls {
    tls_context *contexts[LOOP_TLS_ROLES]; /* owned; NULL: not in use */
    enum bus_tls bus;
};

/* Use `tls` for future connections, and return the previous state in it. Plain
 * links to other nodes change to TLS or are closed as it demands. Any thread.
 */
void loops_swap_tls(struct loops *loops, struct loop_tls *tls);

/* Return NULL if the role is not in use, or without memory. */
struct tls *loops_new_tls(struct loops *all, enum loop_tls_role role, int fd);
/* The same as OpenSSL's own object, for a library that does the I/O. */
struct ssl_st *loops_new_ssl(struct loops *all, enum loop_tls_role role);
/* Return true if clients use TLS, and the certificate is not for `host`. */
bool loops_certificate_misses(struct loops *all, const char *host);

struct loop_tls_counts {
    uint64_t failures; /* handshakes, and connections that TLS ended */
    uint32_t tls_links, plain_links; /* open bus connections, as of a tick */
};
struct loop_tls_counts loops_tls_counts(const struct loops *loops);

/* Values are read from these files; before loops_run. */
void loops_read_from(struct loops *loops, struct log_reads *files);

/* For struct node_effects. */
void loops_read(struct loops *loops, uint32_t worker, struct value_read *read);
bool loops_post(struct loops *loops, uint32_t to, struct message *message);
void loops_wake(struct loops *loops, uint32_t worker, struct session *session);
bool loops_has_hung_up(const struct session *session);
int64_t loops_resumed_ms(const struct loops *loops);
/* On the worker's own thread, as its effects are. */
void loops_bus_connect(struct loops *loops, uint32_t worker, struct link *link,
                       const char *host, uint16_t port);
void loops_bus_wake(struct loops *loops, uint32_t worker, struct link *link);
bool loops_resolve_seed(struct loops *loops, uint32_t seed, const char *host);

#endif
