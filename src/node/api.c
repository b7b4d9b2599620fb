/*
 * The accessors of service/api.h. They call no other part of the node, so every
 * file can use them without a cycle.
 */
#include "node/inside.h"
#include "node/reports/mistakes.h"

#include "base/memory.h"

void *
node_state(const struct node *node, enum service_id id)
{
    return node->states[id];
}

void *
worker_state(const struct worker *worker, enum service_id id)
{
    return worker->states[id];
}

void *
node_add_state(struct node *node, enum service_id id, size_t bytes)
{
    ASSERT(node->states[id] == NULL);
    return node->states[id] = mem_must_zero(bytes);
}

struct cmd_shared *
node_shared(const struct node *node)
{
    struct node *self = node->shared.host_self; /* the same, without const */

    return &self->shared;
}

const struct node_effects *
node_effects(const struct node *node)
{
    return &node->effects;
}

struct catalog *
node_catalog(const struct node *node)
{
    return node->catalog;
}

struct mistakes *
node_mistakes(const struct node *node)
{
    return node->mistakes;
}

void
node_set_mistakes(struct node *node, struct mistakes *mistakes)
{
    node->mistakes = mistakes;
}

struct ring *
node_ring(const struct node *node)
{
    return node->ring;
}

uint32_t
node_worker_count(const struct node *node)
{
    return node->worker_count;
}

struct worker *
node_worker(const struct node *node, uint32_t index)
{
    ASSERT(index < node->worker_count);
    return &node->workers[index];
}

bool
node_is_stopping(const struct node *node)
{
    return node->ring != NULL &&
           atomic_load(&node->ring->stop.stage) >= STOP_REQUESTED;
}

struct node *
worker_node(const struct worker *worker)
{
    return worker->node;
}

struct ring *
worker_ring(const struct worker *worker)
{
    return worker->node->ring;
}

struct cmd_env *
worker_env(const struct worker *worker)
{
    return worker->env;
}

struct cmd_shared *
worker_shared(const struct worker *worker)
{
    return &worker->node->shared;
}

struct coord *
worker_coord(const struct worker *worker)
{
    return worker->coord;
}

struct upkeep_log *
log_upkeep_of(const struct worker *worker)
{
    return &worker->node->log_upkeep;
}

uint32_t
worker_index(const struct worker *worker)
{
    return worker->index;
}

uint64_t
worker_turns(const struct worker *worker)
{
    return atomic_load(&worker->turns);
}

struct session *
worker_sessions(const struct worker *worker)
{
    return worker->first;
}

struct session *
worker_running(const struct worker *worker)
{
    return worker->running;
}

void
worker_request_steps(struct worker *worker)
{
    if (worker->steps_since_ms == INT64_MAX)
        worker->steps_since_ms = worker->env->now_ms;
}

void
worker_request_steps_at(struct worker *worker, int64_t at_ms)
{
    if (at_ms < worker->steps_due_ms) worker->steps_due_ms = at_ms;
}

struct reply *
worker_reply(struct worker *worker)
{
    return &worker->reply;
}

bool
worker_is_reading(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->shared.loading.is_on,
                                memory_order_acquire);
}

uint32_t
worker_peer_count(const struct worker *worker)
{
    return worker->bus->peer_count;
}

struct worker_peer
worker_peer(const struct worker *worker, uint32_t index)
{
    const struct bus_peer *peer = worker->bus->peers[index];

    return (struct worker_peer){peer->number, peer->is_gone};
}

bool
worker_reaches(const struct worker *worker, uint32_t number)
{
    const struct bus_peer *peer = worker->bus->by_number[number];

    return peer != NULL && peer->is_up;
}

struct node *
ring_node(const struct ring *ring)
{
    return ring->node;
}

int64_t
ring_setting(const struct ring *ring, enum setting id)
{
    return settings_int(ring->node->shared.settings, id);
}

struct cmd_shared *
ring_shared(const struct ring *ring)
{
    return &ring->node->shared;
}

struct ring_view *
ring_view(const struct ring *ring)
{
    return ring->view;
}

struct sets *
ring_sets(const struct ring *ring)
{
    return ring->sets;
}

struct link_ring *
ring_link(struct ring *ring)
{
    return &ring->link;
}

const struct ring_replicas *
ring_replicas(const struct ring *ring)
{
    return &ring->replicas;
}

const uint8_t *
ring_hash_seed(const struct ring *ring)
{
    return ring->hash_seed;
}

uint32_t
ring_epoch(const struct ring *ring)
{
    return ring->epoch;
}

bool
ring_is_active(const struct ring *ring)
{
    return ring->is_active;
}

bool
ring_is_first_run(const struct ring *ring)
{
    return ring->is_first_run;
}

bool
ring_is_running(const struct ring *ring)
{
    return ring->stop.stage == STOP_RUNNING;
}

bool
ring_is_twin(const struct ring *ring)
{
    return ring->is_twin;
}

bool
ring_has_home(const struct ring *ring)
{
    return ring->home_dc != 0;
}

bool
ring_reports_full_log(const struct ring *ring)
{
    return ring->is_hindered;
}

bool
ring_has_surplus(const struct ring *ring)
{
    return ring->has_surplus;
}

bool
ring_is_joined(const struct ring *ring)
{
    return ring->is_joined;
}

uint32_t
ring_majority(const struct ring *ring)
{
    return ring->majority;
}

int64_t
ring_node_timeout_ms(const struct ring *ring)
{
    return ring->node_timeout_ms;
}

struct stamp
ring_committed_through(const struct ring *ring)
{
    return ring->sets_committed_through;
}

struct lock *
ring_lock(struct ring *ring)
{
    return &ring->lock;
}

struct members *
ring_members(const struct ring *ring)
{
    return ring->members;
}

struct topology *
ring_topology(const struct ring *ring)
{
    return ring->topology;
}

struct bus *
worker_bus(const struct worker *worker)
{
    return worker->bus;
}

const struct bus_failures *
bus_failures(const struct ring *ring)
{
    return &ring->failures;
}
