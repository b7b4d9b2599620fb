#include "node/minority.h"

#include "cluster/replication/host/outage.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"
#include "node/services/settings/quorums.h"
#include "ring/half.h"

static void
add_member(struct half *half, const struct ring_view *view, uint32_t number,
           bool is_on_side)
{
    const struct ring_map *map = ring_view_map(view);

    if (!ring_map_has_member(map, number) || ring_map_owned(map, number) == 0)
        return;
    half_add(half, (struct half_owner){
                       .dc = ring_map_dc(map, number),
                       .rack = ring_map_rack(map, number),
                       .is_on_side = is_on_side,
                   });
}

/* A member keeps the data centre with which it entered the map. */
static struct half
count_reached(const struct worker *worker, bool with_self)
{
    const struct bus *bus = worker_bus(worker);
    const struct ring_view *view = ring_view(worker_ring(worker));
    const struct ring_map *map = ring_view_map(view);
    struct half half = {0};

    if (map == NULL) return half;
    half.dc = ring_map_has_member(map, view->self)
                  ? ring_map_dc(map, view->self)
                  : ring_view_dc(view, view->self);
    add_member(&half, view, view->self, with_self);
    for (uint32_t i = 0; i < bus->peer_count; i++) {
        uint32_t number = bus->peers[i]->number;

        if (bus->by_number[number] == bus->peers[i])
            add_member(&half, view, number,
                       ring_view_health(view, number) & PEER_REACHABLE);
    }
    return half;
}

/* Any sloppy-quorum replaces the rule. A W of 1, as with a single copy, asks
 * for service from any node. */
bool
minority_needs_half(const struct ring *ring)
{
    const struct ring_map *map = ring_view_map(ring_view(ring));

    return map != NULL && ring_map_copies(map) > 1 &&
           !ring_view(ring)->is_alone && ring_view(ring)->write_quorum > 1 &&
           ring_setting(ring, SETTING_SLOPPY_QUORUM) == 0;
}

void
minority_update(struct worker *worker, struct outage *outage, int64_t wait_ms)
{
    struct ring *ring = worker_ring(worker);
    struct ring_view *view = ring_view(ring);
    struct half half = count_reached(worker, true);
    bool is_minority = minority_needs_half(ring) && half.ring.owners > 0 &&
                       !half_is_met(&half);

    view->sloppy_majority = quorums_need_majority(ring) && half.local.owners > 0
                                ? half.local.owners / 2 + 1
                                : 0;
    view->is_outnumbered = half.local.on_side < view->sloppy_majority;
    outage_update(outage,
                  (struct outage_news){.lacks_quorum = is_minority,
                                       .wait_ms = wait_ms,
                                       .now_ms = worker_env(worker)->now_ms});
    /* A worker that has just seen stops_clients must not refuse at the end. */
    view->awaits_others = outage->is_waiting || !is_minority;
    view->is_minority = is_minority;
    /* One owner is no quorum, so its commands wait and fail as they are. */
    view->stops_clients = is_minority && half.ring.on_side > 1;
}

bool
minority_follows_stop(const struct worker *worker)
{
    const struct ring *ring = worker_ring(worker);
    struct half others = count_reached(worker, false);

    return minority_needs_half(ring) && !ring_view(ring)->is_strict &&
           !ring_view(ring)->is_minority && others.local.on_side > 0 &&
           !half_is_met(&others);
}
