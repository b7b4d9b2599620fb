/*
 * node.h - wires the machines of one node: store, sessions, commands.
 *
 * Sans I/O: the loop (os/) or the simulator delivers events and carries out
 * effects. A worker is one thread's share; its functions are called by that
 * thread alone. What concerns another worker's clients travels as a message
 * through `post`, an effect, and comes back as worker_deliver, an event.
 *
 *   os loop / simulator
 *      | turn, open, input, sent, close, tick, deliver          (events)
 *      v
 *   worker --> session --> command --> store (shared, slot locks)
 *      | post, shutdown, stop reading, close                    (effects)
 *      v
 *   os loop / simulator
 */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include "bus/link.h"
#include "member/member.h"
#include "session/session.h"

struct errand;
struct node;
struct user_list;
struct worker;
struct message; /* owned by whoever holds it; freed by worker_deliver */

/* Small files that a node keeps in its data directory. */
enum node_file {
    NODE_FILE_MEMBERS, /* what member_effects.save gave */
    NODE_FILE_CEILING, /* 8 bytes: a stamp above all that were minted */
    NODE_FILE_STOPPED, /* the record of a clean stop: restart.c */
    NODE_FILE_CATALOG, /* member/catalog.h */
    NODE_FILE_LEAD,    /* 8 bytes: how far stamps may be ahead, in ms */
    NODE_FILES
};

/* Bytes of the log from `place` on (log/log.h) that a worker wants. */
struct value_read {
    struct value_read *next; /* whoever carries it out */
    uint64_t place;
    uint32_t bytes;
    char *out; /* room for so many */
};

/* What a worker may ask of the loop; called during events. */
struct node_effects {
    /* hands `message` to worker `to`'s thread (its bounded inbox); false if
     * the inbox is full or gone: the caller keeps the message */
    bool (*post)(void *self, uint32_t from, uint32_t to,
                 struct message *message);
    /* a session's state changed outside its own input event (killed, finished
     * by a message, unpaused): look at it again in this turn */
    void (*wake)(void *self, uint32_t worker, struct session *session);
    /* Return true if the session's peer has closed, even if input is unread.
     * May be NULL. */
    bool (*has_hung_up)(const struct session *session);
    /* Return when the process last resumed from a suspension, or 0. Any worker.
     * May be NULL. */
    int64_t (*resumed_ms)(void *self);
    /* end the process now; see worker_stop */
    void (*shutdown)(void *self);
    /* CONFIG REWRITE; NULL or an error text (static) */
    const char *(*config_rewrite)(void *self);
    /* Read or replace the aclfile; NULL or a static reason. May be NULL. */
    const char *(*read_acl_file)(void *self, struct buf *text);
    const char *(*write_acl_file)(void *self, struct bytes text);
    /* why what CONFIG SET has put into the settings can't be taken (static), or
     * NULL; may be NULL itself */
    const char *(*config_refused)(void *self, enum setting id);
    /* log file, level, limits: a directive that the loop carries out changed */
    void (*config_changed)(void *self, enum setting id);
    /* ---- the bus; may all be NULL where node_config.ring is NULL ---- */
    /* opens a connection for this link (an address or a name): later one of
     * worker_bus_connected, worker_bus_closed, never during this call; soon: it
     * is not dialled again before */
    void (*bus_connect)(void *self, uint32_t worker, struct link *link,
                        const char *host, uint16_t port);
    /* the link has output, or is BROKEN: look at it before this turn ends */
    void (*bus_wake)(void *self, uint32_t worker, struct link *link);
    /* writes one of the node's small files durably, before it returns; false:
     * it could not, and the file is what it was */
    bool (*save)(void *self, enum node_file file, struct bytes bytes);
    /* node_save() is to be called soon, by no worker; never during this call */
    void (*save_soon)(void *self);
    /* member_effects.save_later, for NODE_FILE_MEMBERS; may be NULL */
    void (*save_members_later)(void *self, struct bytes bytes);
    /* Any thread: read a positive clock that also runs during a suspend. */
    int64_t (*lease_clock_ms)(void *self);
    void (*random)(void *self, void *out, size_t size); /* for nonces */
    void (*log)(void *self, const char *line);
    /* later worker_fetched, never during this call; NULL: values are read by
     * who asks for them */
    void (*read)(void *self, uint32_t worker, struct value_read *read);
    /* log_wants_thread(): the log's thread is to look again; may be NULL */
    void (*log_kick)(void *self);
    /* Worker 0, if log_facts.can_open: the temporary log of
     * node/storage/save.h. */
    bool (*open_save_log)(void *self);
    void (*close_save_log)(void *self);
    /* Rename an outdated dump.rdb; one call at a time. May be NULL. */
    void (*retire_rdb)(void *self);
    /* For node/storage/backup.h, with its own `self`. May be NULL. */
    const struct backup_files *backup;
    void *backup_self;
    /* Worker 0: look up a seed's name. If it returns true, worker_seed_resolved
     * follows in a later turn. NULL: names go to bus_connect unresolved. */
    bool (*resolve_seed)(void *self, uint32_t seed, const char *host);
    /* Mark the data directory so that only a release that supports this feature
     * level opens it. May be NULL. */
    void (*require_level)(void *self, uint32_t level);
    /* Worker 0: run a scaling hook, as in os/hook.h. Both may be NULL. */
    void (*hook_start)(void *self, const char *command, struct bytes input,
                       int64_t timeout_ms);
    const char *(*hook_poll)(void *self);
    /* Any worker: MIGRATE's connections, as in os/errand.h. May be NULL. */
    struct errand *(*errand_start)(struct exchange *exchange);
    bool (*errand_poll)(struct errand *errand, struct exchange *out);
    void (*errand_release)(struct errand *errand);
    void *self;
};

/* What a node needs to be one of a ring; borrowed until node_new returns. */
struct node_ring {
    struct member_config member;
    struct link_ring link;
    struct stamp ceiling; /* NODE_FILE_CEILING of the last run */
    uint64_t lead_ms;     /* NODE_FILE_LEAD; 0 without one */
    struct bytes stopped; /* NODE_FILE_STOPPED; may be empty */
    int64_t now_ms;       /* monotonic, when node_new is called */
    int64_t repair_ms;    /* between rounds of anti-entropy; 0: 2 s */
    bool joins_copies;    /* see sets_config */
};

enum { NODE_NAME_BYTES = 16 };

struct node_config {
    struct settings *settings; /* borrowed, outlives the node */
    uint32_t worker_count;     /* 1 .. 64 */
    struct store_config store;
    const struct node_ring *ring;  /* NULL: alone for ever, no bus */
    struct bytes catalog;          /* NODE_FILE_CATALOG; may be empty */
    const struct user_list *users; /* those of its files; may be NULL */
    uint8_t name[NODE_NAME_BYTES]; /* its id; needed with `users` */
    struct node_effects effects;
};

struct node *node_new(const struct node_config *config);
void node_free(struct node *node); /* all sessions are closed first */
struct cmd_shared *node_shared(struct node *node);
struct worker *node_worker(struct node *node, uint32_t index);
/* Connected clients of all workers; any thread. */
uint64_t node_client_count(const struct node *node);

/* Apply what has changed in the users that this node's files define. */
void node_adopt_users(struct node *node, const struct user_list *users,
                      int64_t wall_ms);

/* Turn the host's Unix time into the ring's (time/README). Any thread. */
uint64_t node_wall_us(const struct node *node, int64_t now_ms,
                      uint64_t host_us);
/* Return a time that has surely passed, by which to load keys. Any thread. */
int64_t node_past_ms(const struct node *node, int64_t host_ms);

/* Start a turn. Return its time, the ring's, in Unix milliseconds. */
int64_t worker_turn(struct worker *worker, int64_t now_ms, uint64_t host_us);
/* After worker_turn: the watchdog answered for this worker's links during
 * `busy_ms` of the previous turn (bus/busy.h). */
void worker_was_busy(struct worker *worker, int64_t busy_ms);

/* Stop the node: hand over its work unless is_immediate, then cause the
 * shutdown effect. Returns false if that has happened already. */
bool worker_stop(struct worker *worker, bool is_immediate);
bool node_is_stopping(const struct node *node); /* any thread */
/* Return true while a starting node waits for its peers to connect to it. Any
 * thread. */
bool node_awaits_calls(const struct node *node);

struct open_info {
    int fd;           /* for CLIENT LIST */
    bool is_cluster;  /* came over cluster-client-port */
    bool is_replica;  /* came over cluster-replica-port */
    bool is_sentinel; /* came over sentinel-port */
    bool is_role;     /* came over role-port */
    bool is_unix;
    bool is_loopback;                    /* protected mode lets these in */
    const char *address, *local_address; /* "ip:port" */
    const char *common_name; /* of a verified certificate; may be NULL */
};
/*
 * A connection was accepted. NULL: refused, and *refusal (a static text,
 * without "-" or CR LF) is to be sent before closing: maxclients, protected
 * mode.
 */
struct session *worker_open(struct worker *worker, const struct open_info *info,
                            const char **refusal);
/*
 * An optional hint before the worker_inputs of several sessions in one turn:
 * the keys of their first commands are prefetched together, so that the waits
 * for memory overlap. At most WORKER_EXPECT_MAX count.
 */
enum { WORKER_EXPECT_MAX = 128 };
struct expected_input {
    struct session *session;
    const char *data;
    size_t size;
};
void worker_expect(struct worker *worker, const struct expected_input *inputs,
                   uint32_t count);
/* Bytes for a session: runs its commands. Size 0 goes on with what it kept. */
void worker_input(struct worker *worker, struct session *session,
                  const char *data, size_t size);
/* Where to receive the next bytes of a large value, see session_room. */
char *worker_room(struct worker *worker, struct session *session, size_t *room);
/* What is to be sent now: first what was kept, then this turn's replies. At
 * most two pieces; returns how many. Borrowed until the next call. */
uint32_t worker_output(struct worker *worker, struct session *session,
                       struct bytes pieces[2]);
/* The socket took `sent` bytes of that; must follow each worker_input before
 * the next session's (the reply buffer is shared). */
void worker_sent(struct worker *worker, struct session *session, size_t sent);
/* The connection is gone or is to be closed: frees the session. */
void worker_close(struct worker *worker, struct session *session);
void worker_deliver(struct worker *worker, struct message *message);
/* What node_effects.read was asked for is there: `got` bytes. */
void worker_fetched(struct worker *worker, struct value_read *read, size_t got);
/* Every 100 ms: time-outs, PAUSE ends, output limits; on worker 0 also the
 * store's tick. rss_bytes 0: unknown. */
void worker_tick(struct worker *worker, uint64_t rss_bytes);
/* Unix milliseconds and monotonic time at which something wants a turn, or
 * INT64_MAX. */
int64_t worker_deadline_ms(const struct worker *worker);
/* Commands parsed, and sessions with whole commands left to run: the loop
 * gives these another turn before it waits. */
bool worker_has_backlog(const struct worker *worker);
/* The first of the sessions with backlog, NULL if none. */
struct session *worker_next_backlog(struct worker *worker);

/* ---- the bus: connections to other nodes; see bus/link.h ---- */

/* A peer's connection was accepted by this worker. NULL: refused (not on
 * loopback without a secret, or not yet); close it. */
struct link *worker_bus_accept(struct worker *worker, const char *address,
                               bool is_loopback);
/* The result of resolve_seed; count is 0 if the lookup failed. */
void worker_seed_resolved(struct worker *worker, uint32_t seed,
                          const struct member_ip *addresses, uint32_t count);
/* The connection that bus_connect asked for stands. */
void worker_bus_connected(struct worker *worker, struct link *link);
void worker_bus_input(struct worker *worker, struct link *link,
                      struct bytes bytes);
/* What is to be sent is link_output(link); then link_sent. When the state is
 * LINK_BROKEN, send what is there once, close, and call this. */
/* The connection is gone, or could not be made: the link is freed. */
void worker_bus_closed(struct worker *worker, struct link *link);
/* Once per turn, after all its events and before the output of woken links
 * and sessions is sent: acknowledgements, time-outs, control work. */
void worker_turn_end(struct worker *worker);

/* ---- the commit log: log/log.h ---- */

/* How large the log's segments are to be (small ones for a small disk), and the
 * whole log before writers wait for its cleaning. */
void node_size_log(const struct settings *settings, struct log_config *config);

/* The log of the last life is about to be read: the store takes the hash key
 * and the number that this node had; until the end clients hear LOADING, and
 * this node has no links to others. Before the loops run. */
void node_begin_load(struct node *node);
void node_end_load(struct node *node); /* any thread */
/* Return true if it had yet to found or join a ring when it started. */
bool node_is_new(const struct node *node);
/* Keep the node loading, for at most 3 s, while its ceiling is in the future.
 * Call it before the loops run. */
void node_await_ceiling(struct node *node, int64_t now_ms, int64_t wall_ms);
/* Save what spares the next run its waits. Call it when no other thread uses
 * the node.  */
void node_stopped(struct node *node);
/* Saves ahead of time what workers would have to wait for otherwise. Any
 * thread; who comes second waits. */
void node_save(struct node *node, int64_t wall_ms);
/* When all workers have ended: what the log has missed is written, as far as
 * there is room by now; false: there is more. */
bool node_finish_log(struct node *node);
/* Changes go into `log` from now on (borrowed until node_free); NULL: no more.
 * is_new: what is there already is written, too, as soon as may be. Any thread.
 */
void node_set_log(struct node *node, struct log *log, bool is_new);
/* After each log_done(): replies may have waited for it. Any thread. */
void node_log_moved(struct node *node);

/* For the inbox: messages are chained by the loop. */
struct message **message_link(struct message *message);
void message_free(struct message *message);

#endif
