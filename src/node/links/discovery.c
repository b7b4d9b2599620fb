/*
 * Resolve the host names in ring-seeds, repeatedly, and mirror the seed table
 * of member/ in worker 0's list of addresses to dial.
 */
#include "node/inside.h"

#include <string.h>

enum {
    SEARCH_MS = 1000,      /* between lookups while a member may be missing */
    REFRESH_MS = 30 * 1000 /* otherwise */
};

static bool
needs_lookup(const struct worker *worker, const char *host)
{
    return worker->node->effects.resolve_seed != NULL &&
           strchr(host, ':') == NULL &&
           host[strspn(host, "0123456789.")] != '\0';
}

const char *
discovery_address(const struct worker *worker, uint32_t index, uint16_t *port)
{
    const struct ring *ring = worker->node->ring;
    const struct bus_seed *seed = &worker->bus->seeds[index];

    if (index < ring->seed_count) {
        const char *host = ring->seeds[index].host;

        *port = ring->seeds[index].port;
        return needs_lookup(worker, host) ? NULL : host;
    }
    *port = ring->seeds[seed->name].port;
    return seed->address.text[0] != '\0' ? seed->address.text : NULL;
}

static bool
is_searching(const struct bus *bus)
{
    uint32_t i;

    for (i = 0; i < bus->peer_count; i++)
        if (!bus->peers[i]->is_gone && !bus->peers[i]->is_up) return true;
    return bus->peer_count == 0;
}

void
discovery_tick(struct worker *worker)
{
    const struct node_effects *effects = &worker->node->effects;
    const struct ring *ring = worker->node->ring;
    struct bus *bus = worker->bus;
    int64_t interval_ms = is_searching(bus) ? SEARCH_MS : REFRESH_MS;
    uint32_t i;

    if (bus->lookup_ms != 0 &&
        worker->env->now_ms - bus->lookup_ms < interval_ms)
        return;
    bus->lookup_ms = worker->env->now_ms;
    for (i = 0; i < ring->seed_count; i++) {
        struct bus_seed *seed = &bus->seeds[i];
        const char *host = ring->seeds[i].host;

        if (seed->is_resolving || !needs_lookup(worker, host)) continue;
        /* Noted in advance, because the lookup may hang. */
        if (!seed->has_resolved)
            dial_fault_note(&seed->dial.fault, DIAL_NO_NAME, "",
                            bus->lookup_ms);
        seed->is_resolving = effects->resolve_seed(effects->self, i, host);
    }
}

/* A link that a member has taken over stays open. */
static void
clear_seed(struct worker *worker, struct bus_seed *seed)
{
    struct bus_link *link = seed->dial.link;

    if (link != NULL) {
        link->is_surplus = true;
        bus_break(worker, link, "the seed name no longer has this address");
    }
    for (link = worker->bus->links; link != NULL; link = link->next)
        if (link->seed == seed) link->seed = NULL;
    buf_deinit(&seed->dial.kept.payload);
    *seed = (struct bus_seed){0};
}

/* Returns false past the end of the table. */
static bool
mirror_seed(struct worker *worker, uint32_t index)
{
    struct member_ip address;
    struct bus_seed *seed;
    uint32_t name;
    bool exists;

    ring_enter(worker);
    exists = members_seed_address(worker->node->ring->members, index, &name,
                                  &address);
    ring_leave(worker);
    if (!exists) return false;
    seed = &worker->bus->seeds[index];
    if (seed->name != name || strcmp(seed->address.text, address.text) != 0) {
        clear_seed(worker, seed);
        seed->name = name;
        seed->address = address;
    }
    return true;
}

void
worker_seed_resolved(struct worker *worker, uint32_t seed,
                     const struct member_ip *addresses, uint32_t count)
{
    struct ring *ring = worker->node->ring;
    uint32_t end = ring->seed_count;

    ASSERT(worker->index == 0 && seed < ring->seed_count);
    worker->bus->seeds[seed].is_resolving = false;
    if (count > 0) {
        worker->bus->seeds[seed].has_resolved = true;
        worker->bus->seeds[seed].dial.fault.cause = DIAL_FINE;
    }
    ring_enter(worker);
    members_seed_resolved(ring->members, seed, addresses, count);
    ring_leave(worker);
    while (mirror_seed(worker, end))
        end++;
    worker->bus->seed_count = end;
    worker->bus->wake_ms = worker->env->now_ms;
}
