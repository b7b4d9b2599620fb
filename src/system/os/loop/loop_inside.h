/*
 * loop_inside.h - what the loop's files share; nobody else includes it.
 *
 *   loop.c    threads, start and stop, ticks, what is shared
 *   turn.c    one turn of a worker: wait, then events by kind
 *   handshake.c   accepted connections during their TLS handshake
 *   conn.c    one connection: receive, run, send, close
 *   batch.c   the same for all readable connections of a turn at once
 *   peer.c    connections to other nodes: accepted, called, closed
 *   peer_send.c   their output, which the watchdog shares
 *   watchdog.c    signs of life for workers that are in a long turn
 */
#ifndef SYSTEM_OS_LOOP_LOOP_INSIDE_H
#define SYSTEM_OS_LOOP_LOOP_INSIDE_H

#include "base/dlist.h"
#include "base/lock.h"
#include "base/timing.h"
#include "system/os/loop/bulk_budget.h"
#include "system/os/loop/inbox.h"
#include "system/os/loop/loop.h"
#include "system/os/loop/value_reads.h"
#include "system/os/net/resolver.h"
#include "system/os/net/tls.h"
#include "system/os/threads/yield.h"

#include <pthread.h>
#include <sys/epoll.h>

enum {
    LOOP_EVENTS_MAX = 256,
    LOOP_INPUT_BYTES = 64 * 1024,       /* one receive; the buffer is shared */
    LOOP_LONG_INPUT_BYTES = 128 * 1024, /* the same, after a long request */
    LOOP_BULK_BYTES = 8 * 1024,
    LOOP_ROUNDS_MAX = 5,          /* receives of one large value in a turn */
    LOOP_ACCEPTS_MAX = 64,        /* connections accepted in a row */
    LOOP_PEER_BYTES = 256 * 1024, /* one receive from another node */
    LOOP_ENDS_MAX = 4,            /* addresses tried for one node */
    LOOP_CONNECT_MS = 1000,       /* for each address of a node */
    LOOP_LOOKUP_MS = 10 * 1000,   /* for its name */
    LOOP_TLS_OFFER_MS = 500,      /* between offers on a plain link */
    LOOP_PLAIN_MS = 3000,         /* until it is closed, if TLS is required */
    LOOP_KEEPALIVE_S = 300,       /* until loops_keepalive says otherwise */
    LOOP_LOST_MS = 10 * 1000,     /* for the commands of a lost connection */
    LOOP_FLUSH_MS = 2000,         /* how long a stop waits for slow readers */
    LOOP_COMPLAINT_MS = 5000,     /* between two lines about the same trouble */
};

enum source_type {
    SOURCE_LISTENER,
    SOURCE_INBOX,
    SOURCE_SIGNALS,
    SOURCE_CONN,
    SOURCE_PEER,
    SOURCE_HANDSHAKE,
    SOURCE_READS, /* of values */
};

/* What epoll's data points to. */
struct source {
    enum source_type type;
    int fd;
};

struct conn {
    struct source source;     /* first: a source that is one of these */
    uint32_t interest;        /* what epoll watches */
    struct session *session;  /* NULL once closed */
    struct tls *tls;          /* NULL: plain */
    struct conn *next, *prev; /* all of the worker */
    struct conn *next_woken, *next_dead;
    bool is_woken;
    bool is_full;  /* the socket took less than it was given */
    bool is_ended; /* the peer sends no more; it may still be reading */
    bool is_long;  /* its last request may not fit in LOOP_INPUT_BYTES */
    bool is_bulky; /* its last request or reply was large: no use in a batch */
    bool is_heavy; /* it moves large values: bulk_budget.h */
    uint32_t bulk_round;
    int64_t lost_ms; /* see conn_lose(); 0: it is not lost */
    /* batch.c: taken from the session, not yet by the socket; owned */
    char *pending;
    size_t pending_at, pending_bytes;
};

/* peer.c has the picture */
enum peer_state {
    PEER_LOOKING,
    PEER_CONNECTING,
    PEER_SECURING,
    PEER_OPEN,
    PEER_FAILED
};

enum { LOOP_CALLER_CLASSES = 256 };

struct peer {
    struct source source;           /* first; fd -1: none yet */
    _Atomic uint32_t *caller_count; /* that includes it; NULL: it was dialled */
    enum peer_state state;
    uint32_t interest;        /* what epoll watches */
    struct link *link;        /* NULL once closed */
    struct tls *tls;          /* NULL: plain */
    struct peer *next, *prev; /* all of the worker */
    struct peer *next_woken, *next_dead;
    bool is_woken;
    bool is_full;       /* the socket took less than it was given */
    int64_t late_ms;    /* not yet OPEN by then: the next address, or failed */
    bool lacks_tls;     /* the node did not answer in TLS */
    int64_t offer_ms;   /* plain: when TLS is offered next */
    int64_t allowed_ms; /* plain: when that was last allowed */
    uint64_t ticket;    /* of its look-up */
    union socket_end ends[LOOP_ENDS_MAX];
    uint32_t end_count, end_at;
    _Atomic int64_t heard_ms; /* the turn that last received from it */
    /* Under the loop's wire_lock, as are the socket's sending side and `tls`
     * while is_watched. */
    bool is_watched; /* the watchdog may send `rest`, and frames after it */
    struct buf rest; /* precedes the link's output; ends with a whole frame */
    size_t rest_at;
    struct slice_queue rest_slices;
    int64_t sent_wall_ms; /* of the turn that last took the link's output */
};

struct listening {
    struct source source; /* first */
    struct socket_listener listener;
};

struct batch;
struct handshake;
struct runner;
struct watchdog;

struct handshake_queue {
    struct dlist waiting;   /* for their peers */
    struct dlist ready;     /* for this worker; begun ones come first */
    int64_t quiet_until_ms; /* no failure is logged before */
};

struct loop {
    struct loops *all;
    uint32_t index;
    struct worker *worker;
    struct wait_set own; /* lacks the links while its thread is shared */
    struct yield_budget yield;
    struct bulk_budget bulk;
    bool is_busy;          /* the last wait returned events */
    uint64_t listened;     /* a bit for each listener in the epoll set */
    bool skips_listeners;  /* another worker of its thread accepts */
    int64_t complained_ms; /* about connections that can't be accepted */
    bool is_stopping;
    bool has_lost_conns;
    int64_t now_ms, next_tick_ms, stop_by_ms;
    uint64_t awake_ticks; /* when conn_input last found no recent suspension */
    int64_t wall_ms;      /* of this turn */
    _Atomic int64_t turn_ms; /* when this turn began; 0 while it waits */
    _Atomic int64_t busy_ms; /* added by the watchdog, for worker_was_busy */
    struct lock wire_lock;   /* guards changes to `peers`; see struct peer */
    struct source inbox_source, signal_source;
    struct conn *conns, *woken, *dead;
    struct peer *peers, *woken_peers, *dead_peers;
    struct handshake_queue handshakes[2]; /* by is_bus */
    struct handshake *dead_handshakes;
    _Atomic uint32_t tls_links, plain_links;
    bool has_failed_peers;
    bool is_gathering; /* what links have to send waits for the next turn, which
                        * is for clients, too */
    bool has_talked;   /* the last turn has used a link */
    bool is_over;      /* no peer any more */
    uint64_t last_ticket;
    int64_t resolver_complained_ms;
    char *peer_input;          /* LOOP_PEER_BYTES; NULL until it is needed */
    struct batch *batch;       /* its thread's; NULL: one system call each */
    char *input;               /* LOOP_LONG_INPUT_BYTES */
    struct value_reads *reads; /* NULL: none yet, or values are read at once */
    struct source reads_source;
    bool has_reads;              /* ever */
    bool wants_reads;            /* some are to be begun */
    struct value_read *read_now; /* without them: what is to be read at once */
    struct inbox_load *load;
    struct lock turn_lock; /* held by the runner, for a turn */
    _Atomic uint64_t cpu_us;
    /* on their way included */
    alignas(64) _Atomic uint32_t conn_count, peer_count;
    /* Accepted bus connections, by a hash of the caller's host. */
    _Atomic uint32_t caller_counts[LOOP_CALLER_CLASSES];
    struct inbox inbox;
};

struct loops {
    uint32_t worker_count, listening_count;
    bool has_batches; /* batch.c is used */
    struct loop_hooks hooks;
    struct node *node;
    struct resolver *resolver;
    struct log_reads *log_files; /* where values are read; NULL: nowhere */
    struct lock
        start_lock; /* holds new workers back until hooks.started ends */
    struct lock source_lock;                 /* guards the next two */
    union socket_end sources[LOOP_ENDS_MAX]; /* bind-source-addr */
    uint32_t source_count;
    struct lock tls_lock; /* guards tls_contexts */
    tls_context *tls_contexts[LOOP_TLS_ROLES];
    _Atomic enum bus_tls bus_tls;
    _Atomic uint64_t tls_failures;
    _Atomic uint32_t handshake_counts[2]; /* by is_bus */
    uint64_t descriptors_max;
    _Atomic int64_t keepalive_s;
    _Atomic bool is_stopping;
    _Atomic uint64_t rss_bytes;
    _Atomic int64_t round_ms;   /* the watchdog's last round; 0: no watchdog */
    _Atomic int64_t resumed_ms; /* see watchdog_resumed_ms() */
    struct listening listening[SOCKET_LISTENERS_MAX];
    struct loop *loops;     /* worker_count */
    struct runner *runners; /* as many; a single worker needs none */
    uint32_t runner_count;
    int balancer_fd;               /* wakes the balancer; -1 without runners */
    _Atomic uint64_t live_workers; /* a bit for each that has not ended */
};

/* A runner must tell a source's worker without reading the source, which
 * another thread may have freed. Addresses leave the top bits unused. */
static inline uint64_t
loop_tag(const struct loop *loop, const void *source)
{
    return (uint64_t)(uintptr_t)source * LOOP_WORKERS_MAX + loop->index;
}

/* ---- loop_tls.c ---- */
/* Count a TLS failure, and log it unless another was logged lately. */
void loop_report_tls(struct loop *loop, bool is_bus, int fd, const char *why);

/* ---- turn.c ---- */
/* Count a connection that is given to a worker (1), or never opens (-1). */
void turn_count_arrival(struct loop *loop, const struct arrival *arrival,
                        int32_t change);
/* Adds or removes the listeners. */
void turn_listen(struct loop *loop, bool is_on);

/* Call it before closing a socket. While a child process that is starting has
 * the descriptor too, closing does not end its events. */
static inline void
loop_unwatch(const struct loop *loop, const struct source *source)
{
    (void)epoll_ctl(loop->own.epoll_fd, EPOLL_CTL_DEL, source->fd, NULL);
}

/* On a thread of its own: wait for events, and run a turn. */
void turn_run(struct loop *loop);
/* Run a turn for `count` events, in an array of LOOP_EVENTS_MAX. */
void turn_serve(struct loop *loop, struct epoll_event *events, int count);
/* Return how long after loop->now_ms the next turn is due without an event. */
int turn_wait_ms(const struct loop *loop);
/* Yield the core, if the budget allows it. */
void turn_yield(struct yield_budget *budget);

static inline bool
turn_is_last(const struct loop *loop)
{
    return loop->is_stopping &&
           (loop->conns == NULL || loop->now_ms >= loop->stop_by_ms);
}

/* After the last turn: close all that the worker has open. */
void turn_finish(struct loop *loop);

/* ---- handshake.c ---- */
void handshake_init(struct loop *loop);
/* Return true if no more connections of this kind should be accepted now. */
bool handshake_is_full(const struct loops *all, bool is_bus);
void handshake_begin(struct loop *loop, const struct arrival *arrival);
void handshake_event(struct loop *loop, struct handshake *handshake);

static inline bool
handshake_has_ready(const struct loop *loop)
{
    return !dlist_is_empty(&loop->handshakes[0].ready) ||
           !dlist_is_empty(&loop->handshakes[1].ready);
}

/* Advance some of the ready ones, at the end of a turn. */
void handshake_run(struct loop *loop);
/* Close those that are late, or all if the loop is stopping. */
void handshake_tick(struct loop *loop);
void handshake_bury(struct loop *loop);

/* ---- conn.c ---- */
/* Takes `tls`, whose handshake is complete; NULL for a plain connection. */
void conn_open(struct loop *loop, const struct arrival *arrival,
               struct tls *tls);
/* Decrypt what a TLS connection has received; see tls_decrypt. False: closed.
 */
bool conn_decrypt(struct loop *loop, struct conn *conn, char *data, size_t size,
                  struct bytes *plain);
/* worker_input(), except that a client that gave up while the process was
 * suspended is killed first. Its writes could replace newer ones. */
void conn_input(struct loop *loop, struct conn *conn, const char *data,
                size_t size);
/* Receives and runs what is there. */
void conn_readable(struct loop *loop, struct conn *conn);
void conn_writable(struct loop *loop, struct conn *conn);
/* Goes on with what the session kept; sends. */
void conn_continue(struct loop *loop, struct conn *conn);
/* Sends what there is, once. False: the connection is gone, and closed. */
bool conn_flush(struct loop *loop, struct conn *conn);
/* Bytes that the session counts as sent and the socket did not take. */
void conn_keep(struct conn *conn, struct bytes rest);
/* Send at most SPLICES_PIECES_MAX pieces. Return what the socket took, 0 if it
 * is full, or -1 if the connection is gone. */
ssize_t conn_send_pieces(int fd, const struct bytes *pieces, uint32_t count);
/* After anything happened: closes if that is due, else sets what epoll
 * watches. False: closed. */
bool conn_settle(struct loop *loop, struct conn *conn);
/* True: its client has sent more while values are read for it. From now on that
 * waits in the socket, and so does this event. */
bool conn_is_early(struct loop *loop, struct conn *conn);
void conn_close(struct loop *loop, struct conn *conn);
/* The socket has failed. Commands that have arrived still run, as on Redis, and
 * their replies are discarded. The connection then closes. */
void conn_lose(struct loop *loop, struct conn *conn);
/* Close lost connections whose commands have not ended in time. */
void conn_tick(struct loop *loop);
/* Frees what was closed in this turn: epoll may have named it until now. */
void conn_bury(struct loop *loop);

/* ---- peer.c ---- */
/* Return the counter for the bus connections that come from that host. */
_Atomic uint32_t *peer_caller_count(struct loop *loop,
                                    const union socket_end *caller);
/* A connection that came to the bus: for this worker. */
void peer_accept(struct loop *loop, const struct arrival *arrival,
                 struct tls *tls);
void peer_event(struct loop *loop, struct peer *peer, uint32_t events);
/* Between turns: say where the worker's thread waits, and move the links there.
 * In any set but its own, their events have loop_tag() as their data. */
void peer_move_all(struct loop *loop, struct wait_set *to);
/* What the resolver has found. */
void peer_answers(struct loop *loop);
/* Tells the node of connections that could not be made. */
void peer_close_failed(struct loop *loop);
/* Sends what links have, closes those that are broken. */
void peer_flush_woken(struct loop *loop);
void peer_tick(struct loop *loop);
/* The end: no new ones from here on. */
void peer_close_all(struct loop *loop);
void peer_bury(struct loop *loop);

/* ---- peer_send.c ---- */
/* Send what the socket takes, and set is_full. False: the connection is gone.
 */
bool peer_send(struct loop *loop, struct peer *peer);
/* Send the output of many plain links in one system call. peer_send handles
 * what is left, including errors. */
void peer_send_woken(struct loop *loop);
/* On the watchdog's thread: give a sign of life on each link that is owed one.
 */
void peer_send_busy(struct loop *loop, int64_t turn_ms);

/* ---- watchdog.c ---- */
/* Start the thread. Return NULL, with errno, if that fails. */
struct watchdog *watchdog_start(struct loops *all);
void watchdog_stop(struct watchdog *watchdog); /* NULL is fine */
/* Return when the whole process last resumed from a suspension, or 0. */
int64_t watchdog_resumed_ms(const struct loops *all, int64_t now_ms);

#endif
