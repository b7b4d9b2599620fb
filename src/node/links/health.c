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

#include "coord/quorum.h"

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
    return number == ring->view->self ||
           ((ring_view_health(ring->view, number) & PEER_REACHABLE) &&
            health_is_called(ring, number));
}

/* A spare is not in the map, and so is no stand-in. */
static bool
can_store(const struct ring *ring, const struct ring_map *map, uint32_t number)
{
    return ring_map_has_member(map, number) && is_connected(ring, number);
}

/* Return true if some slot allows a read or a write under this prefix rule, or
 * under the ring's settings if it is NULL. */
static bool
serves_some(const struct worker *worker, const struct ring_map *map,
            const struct prefix_rule *rule)
{
    const struct ring *ring = worker->node->ring;
    const struct bus *bus = worker->bus;
    const uint32_t both = 1U << IMPACT_READS | 1U << IMPACT_BLIND_WRITES;
    struct impact_quorums needs = quorum_needs_of_rule(ring->view, rule);
    uint32_t stores = can_store(ring, map, ring->view->self);

    for (uint32_t i = 0; i < bus->peer_count; i++) {
        uint32_t number = bus->peers[i]->number;

        stores += bus->by_number[number] == bus->peers[i] &&
                  can_store(ring, map, number);
    }
    for (uint32_t slot = 0; slot < ring_map_slot_count(map);
         slot += ring_map_run(map, slot)) {
        const struct ring_list *list = ring_map_list(map, slot);
        struct impact_side side = {
            .map = map, .list = list, .standins = stores};

        for (uint32_t i = 0; i < list->count; i++) {
            if (!is_connected(ring, list->owners[i])) continue;
            side.up |= 1U << i;
            if (side.standins > 0) side.standins--;
        }
        if (list->count > 0 && (impact_failing(&needs, &side) & both) != both)
            return true;
    }
    return false;
}

static bool
serves_some_prefix(const struct worker *worker)
{
    const struct prefixes *prefixes =
        atomic_load(&worker->node->shared.prefixes);
    const struct ring_map *map = ring_view_map(worker->node->ring->view);

    if (prefixes == NULL || map == NULL) return false;
    for (uint32_t i = 0; i < prefixes->count; i++) {
        if (serves_some(worker, map, &prefixes->rules[i])) return true;
    }
    return false;
}

static bool
is_available(const struct worker *worker)
{
    const struct cmd_shared *shared = &worker->node->shared;
    const struct cmd_router *router = worker->env->router;
    const struct ring *ring = worker->node->ring;
    const struct ring_map *map = ring_view_map(ring->view);

    if (atomic_load(&ring->is_twin)) return false;
    if (atomic_load(&shared->is_loading) || map == NULL) {
        if (atomic_load(&shared->passes_on))
            return router != NULL && router->reaches_any(router->self);
        /* A standalone node stays a master while it loads, as Redis does. */
        return ring->seed_count == 0;
    }
    if (serves_some(worker, map, NULL)) return true;
    /* One lenient prefix must not keep all clients from the majority, unless
     * the operator has chosen service on a small side. */
    return ring->view->sloppy_quorum != 0 && serves_some_prefix(worker);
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
publish_availability(const struct worker *worker)
{
    struct cmd_shared *shared = &worker->node->shared;
    bool is_loading = atomic_load(&shared->is_loading);
    bool awaits = !is_loading && awaits_calls(worker);
    bool serves = is_available(worker);

    atomic_store(&shared->is_unavailable, awaits || !serves);
    atomic_store(&worker->node->ring->view->serves_no_key,
                 !serves && !serves_some_prefix(worker));
    atomic_store(&worker->node->ring->awaits_calls,
                 awaits || (is_loading && worker->bus->peer_count > 0));
}

void
health_update(struct worker *worker)
{
    const struct bus *bus = worker->bus;
    uint32_t i;

    find_callers(bus);
    for (i = 0; i < bus->peer_count; i++) {
        struct bus_peer *peer = bus->peers[i];

        if (worker->index == 0) watch_calls(worker, peer);
        if (bus->by_number[peer->number] != peer) continue;
        publish_link(worker, peer);
        if (worker->index == 0) watch_links(worker, peer);
    }
    if (worker->index == 0) publish_availability(worker);
}
