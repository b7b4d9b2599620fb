/*
 * coord.h - one worker's coordinator, as node/ sees it.
 *
 * A command handler knows only the local store. The coordinator decides where
 * it runs, replicates its changes, and holds its reply until a quorum agrees.
 * Sessions reach it through struct cmd_router. Call all functions on the
 * worker's own thread.
 */
#ifndef COORD_COORD_H
#define COORD_COORD_H

#include "bus/link.h"
#include "cluster/member/ring_view.h"
#include "coord/wait_reason.h"
#include "redis/command/command.h"

struct coord;
struct rule_change;
struct sets;

struct coord_effects {
    /* Return this worker's open link to a member, or NULL. */
    struct link *(*link)(void *self, uint32_t number);
    /* Frames were written to the link. */
    void (*wake)(void *self, struct link *link);
    /* The client has replies to collect. Called only from coord_turn(). */
    void (*finished)(void *self, struct client *client);
    /* Pass items to hub_send(). Slow `sender` down if necessary, unless NULL.
     */
    void (*send_items)(void *self, struct bytes items, struct hub_route route,
                       struct client *sender);
    /* Show a line to this node's monitors. Unused outside a ring. */
    void (*monitor)(void *self, struct bytes line);
    /* Return true if the client has closed its end of the connection. */
    bool (*has_hung_up)(void *self, struct client *client);
    /* Return when this process last resumed from a suspension, or 0. */
    int64_t (*resumed_ms)(void *self);
    void *self;
};

/* What searches need of their node, besides. `self` is that of the effects. */
struct coord_search_effects {
    /* Query this node and its peers, and then call coord_resume(). */
    void (*ask_peers)(void *self, enum peer_topic topic, struct bytes question,
                      uint64_t op_id);
    /* Make the store keep rows for the definitions that are now known. */
    void (*follow_definitions)(void *self);
    /* Have coord_step_searches() called. */
    void (*request_steps)(void *self);
};

struct coord_config {
    struct ring_view *view; /* NULL: the node has no bus, and stays alone */
    struct sets *sets;      /* likewise */
    struct cmd_env *env;
    struct coord_effects effects;
    const struct coord_search_effects *search_effects; /* NULL outside a node */
};

struct coord *coord_new(const struct coord_config *config);
/* Call it after all sessions are closed and all links are lost. */
void coord_free(struct coord *coord);

/* Return true if the client has a write that is not yet answered. */
bool coord_is_writing(const struct client *client);
/* Pass MONITOR's line for a script's command to the node of its client. */
void coord_show_script_line(struct coord *coord, const struct cmd_call *call,
                            struct bytes line);

/* ---- links ---- */
/* A link with member `number` has opened. Takes over link->coord_data. */
void coord_link_open(struct coord *coord, struct link *link, uint32_t number);
/* The peer has owed a sign of life for too long. The link may yet recover. */
void coord_link_silent(struct coord *coord, const struct link *link);
/* The link is broken or closed. Whatever was in flight on it is lost. */
void coord_link_lost(struct coord *coord, struct link *link);
/* Handle a frame of types 16 to 31, or OUTBOX. */
void coord_frame(struct coord *coord, struct link *link,
                 const struct frame *frame);
/* Prefetch the keys of a batch before its frames are handled. Call it again
 * with a count of 0 afterwards, while the batch's bytes are still valid. */
void coord_expect(struct coord *coord, const struct frame *parts,
                  uint32_t part_count);
/* Return a bitmap of the workers whose ops have reached their turn for a lease.
 */
uint64_t coord_workers_to_wake(struct coord *coord);

/* The map, a peer's health or a primary has changed: retry waiting ops. */
void coord_changed(struct coord *coord);
/* Run timeouts and retries. Call it after all events of a turn. */
void coord_turn(struct coord *coord);
/* Return true if long runs of forwarded reads have lately been most of the
 * work. */
bool coord_mostly_forwards(const struct coord *coord);
/* Return true if replies wait for the log. A turn is due when it has synced. */
bool coord_waits_for_log(const struct coord *coord);
/* Return the monotonic time at which a turn is due, or INT64_MAX. */
int64_t coord_deadline_ms(const struct coord *coord);

/* Set quorum-timeout-ms for new ops. */
void coord_set_timeout(struct coord *coord, int64_t timeout_ms);
/* Start or stop routing this worker's commands; a ring of one needs no routing.
 * Routing does not stop while any op is live. */
void coord_set_active(struct coord *coord, bool is_active);

/* Return true if its transactions suggest a co-location rule (learning.h). */
bool coord_take_learned(struct coord *coord, struct rule_change *change);

/* ---- searches ---- */
/* Scan for about 100 us. Return true if more can be done at once. */
bool coord_step_searches(struct coord *coord);
/* The query that an op has asked for has ended. */
void coord_resume(struct coord *coord, uint64_t op_id);

/* ---- graceful stop ---- */
/* Return true if no command is in flight. WAIT does not count. */
bool coord_is_idle(const struct coord *coord);
/* Return true if losing the link now could leave a write in doubt. */
bool coord_needs_link(const struct coord *coord, const struct link *link);

enum { COORD_BUCKETS = 20, COORD_FIRST_BUCKET_US = 32 };

/* How long clients' commands waited for other nodes. Bucket i counts times up
 * to COORD_FIRST_BUCKET_US << i, and the last one all longer times. */
struct coord_latency {
    _Atomic uint64_t total_us, counts[COORD_BUCKETS];
};

struct coord_wait {
    _Atomic uint64_t count, us;
};

struct coord_stats {
    struct coord_wait waits[WAIT_REASON_COUNT];
    struct coord_latency latency[2]; /* reads, writes */
    _Atomic uint64_t ops_local, ops_remote, ops_served;
    _Atomic uint64_t throttled; /* pipelines paused by admission.h */
    _Atomic uint64_t noquorum, uncertain, retries;
    _Atomic uint64_t exec_spanning;
    _Atomic uint64_t cross_transactions, transaction_restarts;
    _Atomic uint64_t transactions_recovered;
    /* Sent windows and their ordered commands; commands that have left windows
     * for slower ways; pieces that this node has had denied. */
    _Atomic uint64_t windows, window_commands, window_fallbacks, window_denials;
    _Atomic uint64_t series_repeats;
    _Atomic uint64_t hedged_reads;
    _Atomic uint64_t sloppy_reads,
        sloppy_writes;          /* run here without a quorum */
    _Atomic uint64_t abandoned; /* queues; see queue/abandoned.h */
    /* Read commands that ran on this node's copies, and those among them that
     * waited for no other node. */
    _Atomic uint64_t reads, local_reads;
    /* No request to a replica set before this generation is open. */
    _Atomic uint64_t finished_epoch;
};
const struct coord_stats *coord_stats(const struct coord *coord);

#endif
