/*
 * footprint.h - the memory that one client holds, for the budget that all
 * clients share (node/client_budget.h), and the limit on one request.
 */
#ifndef SESSION_FOOTPRINT_H
#define SESSION_FOOTPRINT_H

#include "base/dlist.h"
#include "redis/command/command.h"

struct session;

/* The budget ignores a client that holds less, so small commands pay nothing.
 */
enum { FOOTPRINT_LEAST = 8 * 1024 };

enum footprint_wait {
    FOOTPRINT_GOES_ON,
    FOOTPRINT_AWAITS_INPUT, /* space for the rest of its requests */
    FOOTPRINT_AWAITS_REPLY, /* space for the reply of its next read */
    FOOTPRINT_AWAITS_START, /* the end of other large requests in the ring */
};

enum footprint_close {
    FOOTPRINT_NOT_CLOSED,
    FOOTPRINT_OVER_LIMIT,  /* client-output-buffer-limit */
    FOOTPRINT_OVER_BUDGET, /* maxmemory-clients */
    FOOTPRINT_CLOSES,
};

struct footprint {
    size_t queued_bytes; /* counted in clients_queued_bytes */
    size_t direct_bytes; /* the value of its direct_set */
    uint64_t pushed_end; /* net_out once it has sent as much as was pushed */
    uint8_t close;       /* enum footprint_close */

    /* node/client_budget.c owns the rest. */
    struct dlist in_holders, in_waiters;
    uint64_t moved_bytes; /* traffic until its last progress */
    uint32_t idle_ticks;  /* since then */
    uint8_t wait;         /* enum footprint_wait */
    bool is_listed;       /* in_holders is in use */
    bool is_refused;      /* its socket did not take all of the last send */
    bool retries_send;    /* the loop must try that socket again when woken */
    bool may_start;       /* its FOOTPRINT_AWAITS_START has just ended */
    bool runs_large;      /* a large request is under way in the ring */
};

/* Return the memory for requests that have not run yet. */
size_t footprint_input_bytes(const struct session *session);
/* Return that, plus commands under way and unsent replies. Empty buffers do not
 * count. */
size_t footprint_bytes(const struct session *session);

/* Update the worker's totals after a change of the session's buffers, and tell
 * the budget. That may kill any client of the worker. */
void footprint_count(struct session *session, struct cmd_env *env);
/* Take a closing session out of the totals. */
void footprint_forget(struct session *session, struct cmd_env *env);
/* Count a push, which no pause of the client could have prevented. */
void footprint_note_push(struct session *session, size_t bytes);
/* Return by how much the pushes have outrun the client's socket. */
uint64_t footprint_pushed_bytes(const struct session *session);
/* Return true if other clients fill its output, so that no pause bounds it. The
 * output of a client with tracking is usually its own replies. */
bool footprint_gets_pushes(const struct session *session);
/* The caller kills the client for its client-output-buffer-limit. */
void footprint_note_over_limit(struct session *session, struct cmd_env *env);
/* Kill the client, and free its unsent replies at once. */
void footprint_evict(struct session *session, struct cmd_env *env);

/* Return the error that refuses buffered input of `total` bytes, or NULL.
 * `data` is its newest part. */
const char *footprint_input_error(const struct session *session,
                                  const struct cmd_env *env, const char *data,
                                  size_t total);
/* Return true if a request above CONTAINER_LARGE has probably arrived whole. */
bool footprint_has_large_request(const struct session *session);

#endif
