/*
 * What a long turn means for the ring, here or at a peer (bus/busy.h).
 */
#include "node/links/busy.h"

#include "bus/busy.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"

void
busy_peer_heard(struct worker *worker, const struct link *link)
{
    ring_enter(worker);
    members_heard_busy(ring_members(worker_ring(worker)), &link->peer,
                       &link->peer_life, worker_env(worker)->now_ms,
                       worker_env(worker)->wall_ms);
    ring_leave(worker);
}

void
worker_was_busy(struct worker *worker, int64_t busy_ms)
{
    struct bus_link *link;

    if (worker_bus(worker) == NULL) return;
    if (worker_index(worker) == 0) {
        ring_enter(worker);
        members_was_busy(ring_members(worker_ring(worker)), busy_ms);
        ring_leave(worker);
    }
    /* After a shorter turn a peer still has enough time to answer. */
    if (busy_ms < BUS_STALL_MS - BUSY_ROUND_MS) return;
    for (link = worker_bus(worker)->links; link != NULL; link = link->next)
        link_excuse(&link->link, worker_env(worker)->now_ms);
}
