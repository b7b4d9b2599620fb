/*
 * session.h - one client: bytes in, ordered replies out.
 *
 * Sans I/O. The loop reads into a buffer of its own and hands the bytes over;
 * what a session can't use yet it keeps. Replies gather in the worker's shared
 * reply buffer for the time of a turn; the loop sends from there, and what the
 * socket does not take is kept in the session.
 *
 *     OPEN --input--> parse a batch --> prefetch in waves --> run in order
 *       |                                                        |
 *       +-- WAITING (unfinished command, PAUSE): input is kept --+
 *       +-- BEHIND (a barrier, others are under way): likewise --+
 *       +-- CLOSING: no more input; flush, then close
 *
 * What bounds a client's memory: the query buffer by its limit; the unsent
 * replies by SESSION_OUT_PAUSE, at which its commands stop, plus one turn's; a
 * reply of many values, and what others push to it, by
 * client-output-buffer-limit (README). node/client_budget.h bounds the sum.
 */
#ifndef SESSION_SESSION_H
#define SESSION_SESSION_H

#include "redis/command/command.h"
#include "redis/command/splices.h"
#include "redis/resp/parse.h"
#include "session/footprint.h"

enum {
    SESSION_BATCH_MAX = 64,            /* commands parsed ahead */
    SESSION_BATCH_ARGS_MAX = 1024,     /* arguments copied for a batch */
    SESSION_OUT_PAUSE = 1024 * 1024,   /* unsent bytes that stop reading */
    SESSION_STUCK_MS = 10 * 1000,      /* without reading any of them */
    SESSION_DEADLOCK_MS = 5 * 1000,    /* ... while no more input fits either */
    SESSION_DRAIN_MS = 30 * 1000,      /* to finish sending a refused request */
    SESSION_TURN_MAX = CMD_TURN_BYTES, /* reply bytes before others' turn */
    SESSION_TURN_US = 2000,            /* time before others' turn */
    SESSION_QUERY_KEEP = 32 * 1024,    /* a larger empty query is freed */
    SESSION_ROOM_LEAST = 64 * 1024,    /* of a bulk: worth its own receive */
    SESSION_ROOM_MAX = 256 * 1024,     /* bytes of it in one receive */
    SESSION_TAKE_LEAST = 64 * 1024,    /* unsent: worth taking the buffer */
    SESSION_OUT_KEEP = 4096,           /* of that, once all is sent */
};

/* With `appendfsync always` replies wait until what they show is on disk. */
enum session_delay {
    DELAY_NONE,
    DELAY_WAITING, /* nothing is sent, nothing runs */
    DELAY_ARRIVAL, /* likewise, until other nodes have the client's messages */
    DELAY_OVER,    /* what waited is to be sent first */
};

struct session {
    struct client client; /* what commands see */
    struct resp_parser parser;
    const struct renames *renames; /* NULL: no rename-command */
    /* The next input's first key, looked at ahead: worker_expect(). */
    struct store_key ahead;
    struct buf query;   /* bytes not yet executed, owned; empty when idle */
    size_t query_at;    /* bytes of query already executed */
    struct buf out;     /* replies that the socket did not take yet */
    size_t out_at;      /* bytes of out already sent */
    size_t out_pause;   /* unsent bytes that stop commands */
    size_t out_largest; /* the largest reply since out was empty */
    int64_t out_soft_since_ms; /* over the soft limit since; 0: not */
    struct buf early_replies;  /* what a WAITING command has already replied */
    size_t pushed_behind;    /* bytes of pushes behind its commands in flight */
    struct blocked *blocked; /* its WAITING command; blocked/ owns it */
    uint64_t backlog_hash;   /* of a key; see blocked/backlog.h */
    int64_t sleep_until_ms;  /* monotonic, of a WAITING sleeper; 0: none */
    bool is_closing;         /* flush, then close */
    bool is_draining;        /* a request was refused: input is discarded */
    bool wants_more;         /* has whole commands left: give it another turn */
    bool is_stalled;         /* query may begin with a whole command */
    bool may_read_ahead;     /* there is room for requests that can't run yet */
    bool has_more;           /* replies that are due, but for what is unsent */
    bool is_postponed;       /* its next command is held back */
    bool is_paused;  /* by CLIENT PAUSE or a restart; the command is dropped if
                      * the client closes */
    bool is_behind;  /* its next command waits for those under way */
    bool is_monitor; /* counted as a monitor by its worker */
    bool is_in_backlog;     /* in the worker's list of those that want more */
    uint32_t fetches;       /* values that are being read from disk for it */
    uint8_t fetch_tries;    /* of its next command, in vain so far */
    bool waits_for_save;    /* SAVE: its reply comes when that has ended */
    bool waits_for_stop;    /* SHUTDOWN: waits, but gets no reply */
    bool is_unsynced;       /* `out` has got replies that may have to wait */
    uint8_t replconf;       /* options for SYNC; see backup/rdb_sync.c */
    uint8_t delay;          /* enum session_delay */
    uint64_t delayed_until; /* log_synced() */

    struct splices splices; /* values that are sent between the bytes of out */
    struct upload *upload;  /* node/intake.c owns it; may be NULL */
    bool is_queued;         /* its large request waits there to be read */
    bool was_direct;        /* the last input ended a direct_set */
    struct direct_set *direct_set; /* node/direct_set.c owns it; may be NULL */
    size_t supplied_bytes; /* of the next command, that are not in `query` */

    struct footprint footprint;

    uint64_t sync_position; /* that WAITAOF waits for */
    int64_t sync_until_ms;  /* its deadline; 0: it does not wait */

    void *loop_data;             /* the loop's own: descriptor, lists */
    struct session *next, *prev; /* the worker's list of sessions */
    struct session *backlog_next, *backlog_prev;
    struct session *delayed_next,
        *delayed_prev; /* in the order of delayed_until */
};

void session_init(struct session *session, struct cmd_env *env);
void session_deinit(struct session *session);

/*
 * Bytes have arrived (size may be 0: go on with what is kept). Runs whole
 * commands, appends replies to `reply` (the worker's, empty at the start of
 * the turn), keeps the rest of the bytes. May set is_closing, wants_more.
 */
void session_input(struct session *session, struct cmd_env *env,
                   struct reply *reply, const char *data, size_t size);

/*
 * Where the next bytes are best received when the session waits for the rest
 * of a large bulk: given to session_input they are not copied. NULL: anywhere.
 * At most four times of what has arrived is set aside.
 */
char *session_room(struct session *session, const struct cmd_env *env,
                   size_t *room);
/* A reply is still to come, or may not leave yet. A blocked client that waits
 * for a key does not count: it may wait for ever. */
bool session_is_awaiting(const struct session *session);
/* False if it has something left to do without more input: it waits, or whole
 * commands do. Unsent output does not count. */
bool session_is_done(const struct session *session);

/* True if more input may be read: not waiting, not closing; nor, while replies
 * wait to be read, above the query buffer's limit. Always true while draining.
 */
bool session_may_read(const struct session *session);

/* Run no command while so many bytes are unsent; with 0, none at all. The usual
 * value is SESSION_OUT_PAUSE. */
void session_pause_at(struct session *session, size_t unsent_bytes);

/* After the loop sent `sent` bytes of out followed by `fresh` (NULL: nothing):
 * keeps the rest, by a copy or by taking the buffer out of `fresh`. Checks the
 * output limits: may set CLIENT_KILLED. */
void session_sent(struct session *session, struct cmd_env *env,
                  struct buf *fresh, size_t sent);

/* Commands under way in the ring have ended: takes their replies, or some of
 * them while many bytes are unsent; what waited behind them may go on. */
void session_resume(struct session *session, struct cmd_env *env);

/* More replies may be taken now that others were sent: session_resume(). */
bool session_is_due(const struct session *session);

/* Now and then: gives memory back that an idle client does not need. */
void session_rest(struct session *session, struct cmd_env *env);
/* Appends to what is to be sent, out of the client's own turn; checks the
 * output limits. */
void session_push(struct session *session, struct cmd_env *env,
                  struct bytes text);

/* The class of client-output-buffer-limit that applies. */
static inline const struct cmd_out_limit *
session_out_limit(const struct session *session, const struct cmd_env *env)
{
    return session->client.flags & (CLIENT_MONITOR | CLIENT_SUBSCRIBED)
               ? &env->limits.out_pubsub
               : &env->limits.out_normal;
}

/* One value less is being read for it; true: that was the last. */
bool session_fetched(struct session *session);
/* Send the first bytes of `early_replies`, though the client goes on waiting.
 */
void session_release(struct session *session, struct cmd_env *env, size_t size);
/* An unfinished command (CLIENT_WAITING) is done: `text` is its reply. */
void session_finish(struct session *session, struct cmd_env *env,
                    struct bytes text);

/* Keep input for a later session_input(). Return false if it is not taken. */
bool session_keep_input(struct session *session, struct bytes input);

#endif
