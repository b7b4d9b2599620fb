/*
 * What health checks see: whether every worker has its link to a member, and
 * whether this node can serve any key. Routing does not depend on either.
 *
 * Worker 0 may reach a member through a seed address, while the other workers
 * dial the address that the member announces. Gossip therefore proves nothing
 * about the links that carry data.
 *
 * A member works with this node only once it has dialled this node's announced
 * address. That fails while DNS has an old address for it, although this node
 * reaches the member. So only links in both directions count for a quorum.
 */
#include "node/inside.h"

#include "diagnosis/impact.h"

enum {
    AWAIT_CALLS_MS = 60 * 1000, /* twice the usual TTL of cluster DNS */
};

/* ---- data links ---- */

bool
health_is_linked(const struct ring *ring, uint32_t number)
{
    uint64_t all = UINT64_MAX >> (64 - ring->node->worker_count);

    return atomic_load(&ring->linked_workers[number]) == all;
}

bool
health_is_called(const struct ring *ring, uint32_t number)
{
    return atomic_load(&ring->called_workers[number]) != 0;
}

static void
publish_bit(const struct worker *worker, _Atomic uint64_t *mask, bool is_set)
{
    uint64_t bit = UINT64_C(1) << worker->index;

    if (is_set != ((atomic_load(mask) & bit) != 0)) atomic_fetch_xor(mask, bit);
}

static void
publish_link(struct worker *worker, const struct bus_peer *peer)
{
    struct ring *ring = worker->node->ring;

    publish_bit(worker, &ring->linked_workers[peer->number],
                !bus_needs_link(worker, peer) || bus_data_link(peer) != NULL);
    publish_bit(worker, &ring->called_workers[peer->number], peer->is_calling);
}

static void
find_callers(const struct bus *bus)
{
    for (uint32_t i = 0; i < bus->peer_count; i++)
        bus->peers[i]->is_calling = false;
    for (struct bus_link *link = bus->links; link != NULL; link = link->next) {
        if (bus_is_open(link) && !link->link.is_caller && link->peer != NULL)
            link->peer->is_calling = true;
    }
}

/* Worker 0. */
static void
watch_calls(const struct worker *worker, struct bus_peer *peer)
{
    if (!peer->is_calling &&
        (peer->number == RING_NOBODY ||
         !health_is_called(worker->node->ring, peer->number)))
        peer->called_ms = 0;
    else if (peer->called_ms == 0)
        peer->called_ms = worker->env->now_ms;
}

/* Worker 0. */
static void
watch_links(struct worker *worker, struct bus_peer *peer)
{
    struct ring *ring = worker->node->ring;

    if (bus_is_open(peer->dial.link) && peer->dial.link->seed != NULL)
        atomic_store(&ring->is_seed[peer->number], true);
    if (!peer->is_up || health_is_linked(ring, peer->number))
        peer->unlinked_ms = 0;
    else if (peer->unlinked_ms == 0)
        peer->unlinked_ms = worker->env->now_ms;
}

/* ---- availability ---- */

static bool
is_connected(const struct ring *ring, uint32_t number)
{
    return (ring_view_health(ring->view, number) & PEER_REACHABLE) &&
           health_is_called(ring, number);
}

/* Return true if the ring's quorums allow a read or a write on these owners.
 * `members_up` includes this node. */
static bool
has_quorum(const struct ring *ring, const struct ring_list *list,
           uint32_t members_up)
{
    const struct ring_view *view = ring->view;
    uint32_t r = ring_view_cap(atomic_load(&view->read_quorum), list);
    uint32_t w = ring_view_cap(atomic_load(&view->write_quorum), list);
    uint32_t owners_up = 0, up = 0, i;

    if (list->count == 0) return false;
    for (i = 0; i < list->count; i++) {
        if (list->owners[i] != view->self &&
            !is_connected(ring, list->owners[i]))
            continue;
        owners_up++;
        up |= 1u << i;
    }
    if (atomic_load(&view->scope) == SCOPE_EACH &&
        !impact_has_quorum(ring_view_map(view), list, up, r < w ? r : w, true))
        return false;
    if (owners_up >= r) return true;
    if (!atomic_load(&view->is_strict))
        return members_up >= w || (owners_up > 0 && members_up >= r);
    return owners_up >= w && owners_up + w > list->count;
}

static bool
is_available(const struct worker *worker, uint32_t members_up)
{
    const struct cmd_shared *shared = &worker->node->shared;
    const struct cmd_router *router = worker->env->router;
    const struct ring *ring = worker->node->ring;
    const struct ring_map *map = ring_view_map(ring->view);
    uint32_t slot_count, slot;

    if (atomic_load(&ring->is_twin)) return false;
    if (atomic_load(&shared->is_loading) || map == NULL) {
        if (atomic_load(&shared->passes_on))
            return router != NULL && router->reaches_any(router->self);
        /* A standalone node stays a master while it loads, as Redis does. */
        return ring->seed_count == 0;
    }
    slot_count = ring_map_slot_count(map);
    for (slot = 0; slot < slot_count; slot += ring_map_run(map, slot)) {
        if (has_quorum(ring, ring_map_list(map, slot), members_up)) return true;
    }
    return false;
}

/* Any member can be a primary, and each has its own DNS cache. So a quorum is
 * not enough after a start: every live member gets time to connect. */
static bool
awaits_calls(const struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    const struct bus *bus = worker->bus;
    int64_t now_ms = worker->env->now_ms;
    bool have_all_called = true;

    if (ring->calls_due_ms == 0) ring->calls_due_ms = now_ms + AWAIT_CALLS_MS;
    if (now_ms >= ring->calls_due_ms) return false;
    for (uint32_t i = 0; i < bus->peer_count; i++) {
        const struct bus_peer *peer = bus->peers[i];

        if (bus->by_number[peer->number] != peer ||
            health_is_called(ring, peer->number))
            continue;
        if (peer->is_up) return true;
        if (!(ring_view_health(ring->view, peer->number) & PEER_DOWN))
            have_all_called = false;
    }
    if (have_all_called && bus->roster == atomic_load(&ring->roster))
        ring->calls_due_ms = now_ms;
    return false;
}

bool
node_awaits_calls(const struct node *node)
{
    return node->ring != NULL && atomic_load(&node->ring->awaits_calls);
}

/* A loading node is available if it can pass commands on. That must not make it
 * ready between the end of loading and the next update. */
static void
publish_availability(const struct worker *worker, uint32_t members_up)
{
    struct cmd_shared *shared = &worker->node->shared;
    bool is_loading = atomic_load(&shared->is_loading);
    bool awaits = !is_loading && awaits_calls(worker);

    atomic_store(&shared->is_unavailable,
                 awaits || !is_available(worker, members_up));
    atomic_store(&worker->node->ring->awaits_calls,
                 awaits || (is_loading && worker->bus->peer_count > 0));
}

void
health_update(struct worker *worker)
{
    const struct bus *bus = worker->bus;
    uint32_t members_up = 1, i;

    find_callers(bus);
    for (i = 0; i < bus->peer_count; i++) {
        struct bus_peer *peer = bus->peers[i];

        if (worker->index == 0) watch_calls(worker, peer);
        if (bus->by_number[peer->number] != peer) continue;
        publish_link(worker, peer);
        if (worker->index == 0) watch_links(worker, peer);
        members_up += is_connected(worker->node->ring, peer->number);
    }
    if (worker->index == 0) publish_availability(worker, members_up);
}
