/*
 * api.h - what a service may use of its node.
 *
 * The node, its workers and its ring are opaque, so a service cannot write to
 * their fields. node/ implements these functions.
 */
#ifndef NODE_SERVICES_SERVICE_API_H
#define NODE_SERVICES_SERVICE_API_H

#include "cluster/member/ring_view.h"
#include "node/services/service/service.h"

struct catalog;
struct coord;
struct placement;
struct ring;
struct sets;
struct topology;

/* ---- private state ---- */

void *node_state(const struct node *node, enum service_id id);
void *worker_state(const struct worker *worker, enum service_id id);
/* For a service without node_bytes, whose state is NULL while it is off. */
void *node_add_state(struct node *node, enum service_id id, size_t bytes);

/* ---- the node ---- */

struct cmd_shared *node_shared(const struct node *node);
const struct node_effects *node_effects(const struct node *node);
struct catalog *node_catalog(const struct node *node);
/* Return NULL if the node has no ring. */
struct ring *node_ring(const struct node *node);
uint32_t node_worker_count(const struct node *node);
struct worker *node_worker(const struct node *node, uint32_t index);
bool node_is_stopping(const struct node *node); /* any thread */

/* ---- a worker and its clients ---- */

struct worker *worker_of_call(const struct cmd_call *call);
struct session *session_of_call(const struct cmd_call *call);
struct node *worker_node(const struct worker *worker);
struct ring *worker_ring(const struct worker *worker);
struct cmd_env *worker_env(const struct worker *worker);
struct cmd_shared *worker_shared(const struct worker *worker);
struct coord *worker_coord(const struct worker *worker);
uint32_t worker_index(const struct worker *worker);
/* Count the turns that have begun, in a node with a ring. */
uint64_t worker_turns(const struct worker *worker);
/* Return the oldest session; `next` leads to the others. */
struct session *worker_sessions(const struct worker *worker);
/* Return the session whose input is being run, or NULL. */
struct session *worker_running(const struct worker *worker);
/* Return the buffer for that session's replies. */
struct reply *worker_reply(struct worker *worker);
/* Return true while the store belongs to the threads that replay the log. */
bool worker_is_reading(const struct worker *worker);
/* Tells the loop to look at a session again in this turn. */
void worker_wake(struct worker *worker, struct session *session);
/* Stop reading the client's commands until nothing pauses this worker. */
void worker_postpone(struct worker *worker, struct session *session);
/* Have the services' steps run, as soon as no client waits for this worker. */
void worker_request_steps(struct worker *worker);
/* The same, from this time on. The earliest request counts. */
void worker_request_steps_at(struct worker *worker, int64_t at_ms);
/* Have other workers take a turn soon. */
void ring_rouse(struct worker *worker, uint32_t to);
void ring_rouse_all(struct worker *worker);
/* For mail.h. Takes the buffer. */
void worker_post_letters(struct worker *worker, uint32_t to,
                         struct buf letters);

/* ---- a worker's peers; the node must have a ring ---- */

struct worker_peer {
    uint32_t number; /* 0: none yet */
    bool is_gone;    /* removed from the ring */
};

uint32_t worker_peer_count(const struct worker *worker);
struct worker_peer worker_peer(const struct worker *worker, uint32_t index);
/* Only worker 0 knows this. */
bool worker_reaches(const struct worker *worker, uint32_t number);
/* Return NULL without an open link. After writing to it, call bus_wake(). */
struct link *bus_link_to(struct worker *worker, uint32_t number);
void bus_wake(struct worker *worker, struct link *link);

/* ---- the ring ---- */

struct node *ring_node(const struct ring *ring);
struct cmd_shared *ring_shared(const struct ring *ring);
struct ring_view *ring_view(const struct ring *ring);
struct sets *ring_sets(const struct ring *ring);
struct link_ring *ring_link(struct ring *ring);
const struct ring_replicas *ring_replicas(const struct ring *ring);
/* The store's, of LINK_SEED_BYTES. */
const uint8_t *ring_hash_seed(const struct ring *ring);
/* It rises with each change of the map or of a member's health. */
uint32_t ring_epoch(const struct ring *ring);
/* Return true once this run has had a second member. */
bool ring_is_active(const struct ring *ring);
/* Return true if this process started without a saved ring. */
bool ring_is_first_run(const struct ring *ring);
/* Return false during a stop, and until an aborted one is undone. */
bool ring_is_running(const struct ring *ring);
/* Return true if another process has this node's id. */
bool ring_is_twin(const struct ring *ring);
/* Return true if a home data centre is in effect. */
bool ring_has_home(const struct ring *ring);
/* See topology/crowding.h. */
bool ring_has_surplus(const struct ring *ring);
/* The commit log refuses writes. Worker 0. */
bool ring_reports_full_log(const struct ring *ring);
/* What a directive of type number or enum says now. */
int64_t ring_setting(const struct ring *ring, enum setting id);
/* Return the slot's primary, or RING_NOBODY. The node must have a map. */
uint32_t ring_primary(const struct ring *ring, uint32_t slot);
void ring_log(struct ring *ring, const char *line);

/* Worker 0 writes these. */
bool ring_is_joined(const struct ring *ring);
uint32_t ring_majority(const struct ring *ring);
int64_t ring_node_timeout_ms(const struct ring *ring);
struct stamp ring_committed_through(const struct ring *ring);

/* Members and topology need the ring lock. To change them, take it with
 * ring_enter(), so that their effects are carried out. */
struct lock *ring_lock(struct ring *ring);
void ring_enter(struct worker *worker);
void ring_leave(struct worker *worker);
struct members *ring_members(const struct ring *ring);
struct topology *ring_topology(const struct ring *ring);

/* ---- replacing what other workers may read until their turns end ---- */

/* retired.c */
void retired_note_turns(const struct node *node, uint64_t turns[64]);
bool retired_have_turned(const struct node *node, const uint64_t turns[64]);
/* A table that others may still be reading; ring->lock is held. */
void ring_retire_placement(struct ring *ring, struct placement *placement);
void ring_retire_prefixes(struct ring *ring, void *prefixes);

/* ---- storage and reports ---- */

/* While this is open, a node without a commit log keeps a temporary one. */
struct log_request {
    _Atomic bool is_open, has_failed;
};

struct log_request *save_log_request(const struct node *node);
/* Bytes of live data at which the log is full; 0 if it has no limit. */
uint64_t disk_limit_capacity(const struct settings *settings);
/* Return true during the save that precedes a stop. */
bool save_is_stopping(const struct node *node);
/* A backup has finished with this node. Any thread. */
void vitals_note_backup(struct node *node, int64_t wall_ms);

#endif
