/*
 * What a long turn means for the ring, here or at a peer (bus/busy.h).
 */
#include "node/links/busy.h"

#include "bus/busy.h"
#include "node/inside.h"

void
busy_peer_heard(struct worker *worker, const struct link *link)
{
    ring_enter(worker, NULL);
    members_heard_busy(worker->node->ring->members, &link->peer,
                       &link->peer_life, worker->env->now_ms,
                       worker->env->wall_ms);
    ring_leave(worker);
}

void
worker_was_busy(struct worker *worker, int64_t busy_ms)
{
    struct bus_link *link;

    if (worker->bus == NULL) return;
    if (worker->index == 0) {
        ring_enter(worker, NULL);
        members_was_busy(worker->node->ring->members, busy_ms);
        ring_leave(worker);
    }
    /* After a shorter turn a peer still has enough time to answer. */
    if (busy_ms < BUS_STALL_MS - BUSY_ROUND_MS) return;
    for (link = worker->bus->links; link != NULL; link = link->next)
        link_excuse(&link->link, worker->env->now_ms);
}
