/*
 * pending.h - a client's blocking command, from its first attempt to its reply.
 *
 * This keeps its state, parks it and answers it. pass.h sends its attempts.
 */
#ifndef NODE_SERVICES_BLOCKED_PENDING_H
#define NODE_SERVICES_BLOCKED_PENDING_H

#include "base/hash_index.h"
#include "node/services/blocked/state.h"
#include "node/services/blocked/stream_replies.h"
#include "node/services/service/api.h"

enum { PROBE_MS = 1000, SOON_MS = 100 };

enum step { PARKED, PROBING, TAKING };
enum ending { END_NONE, END_TIMEOUT, END_ERROR };

struct pass {
    enum step step;
    bool is_split; /* else one attempt has all keys */
    bool is_exact;
    bool is_whole;     /* that attempt is a transaction */
    bool is_unbundled; /* its bundle has not run */
    /* Of an exact pop. 0 means none, as the first key needs no bundle. */
    uint32_t seen;            /* the first watched key that had something */
    uint32_t target;          /* the key that the bundle under way pops */
    uint32_t untried, oldest; /* no earlier key is untried, or asked */
    uint32_t sent; /* attempts whose replies come through the router */
    bool is_watching, has_more; /* see listings.h */
    bool is_ready;              /* a taking pass is to follow */
    bool has_failed, must_regroup;
    bool must_probe; /* renewing its registrations is not enough */
    int64_t began_ms;
    int64_t rest_ms; /* until the next probe, if it finds nothing */
};

struct blocked {
    struct hash_link by_serial;
    struct timer timer;
    struct worker *worker;
    struct session *session;
    uint64_t serial;
    struct saved_call command;
    struct pass pass;
    struct stream_replies gathered;
    struct buf verdict;  /* a reply that ends the command with this wave */
    bool is_too_large;   /* likewise */
    int64_t deadline_ms; /* 0: the command has not asked to block */
    enum ending ending;
    uint32_t likely;        /* the key that a pop expects to take from */
    uint8_t failed_bundles; /* since it was last parked */
    bool is_due, is_woken;
    bool is_key_by_key, is_uncounted;
    struct listing listings[]; /* by key */
};

bool pending_is_retry(const struct blocked *blocked);
struct waiter_id pending_id_of(const struct worker *worker, uint64_t serial);
struct blocked *pending_new(struct cmd_call *call, uint64_t serial);
void pending_unlist(struct blocked *blocked, uint32_t key);
/* Describe the client's own command, for those that only look at it. */
struct cmd_call pending_call_of(const struct blocked *blocked);
void pending_free(struct blocked *blocked);
/* The client's reply is in `reply` from `start` on. */
void pending_finish(struct blocked *blocked, struct reply *reply, size_t start);
bool pending_is_over(const struct blocked *blocked);
void pending_finish_empty(struct blocked *blocked, struct reply *reply);
void pending_set_timer(struct blocked *blocked, int64_t due_ms);
void pending_park(struct blocked *blocked, int64_t delay_ms);
bool pending_is_paused(const struct blocked *blocked);

#endif
