/*
 * Graceful stop. Worker 0 advances the stage; every worker closes its own
 * links.
 *
 *   RUNNING --worker_stop--> REQUESTED --> HANDOVER --> CLOSING --> DONE
 *      ^                         |            |
 *      +-------- ABORTED <-------+------------+  SHUTDOWN ABORT
 *
 * HANDOVER  The node publishes the phase RETURNING, which means "neither
 * primary nor stand-in". It brings another member of each set up to date, hands
 * its tenures over and delivers its hints. Clients are still served, and
 * cluster clients are redirected. This may take half of shutdown-timeout.
 * The last holder of a set has nine tenths of it to fill another owner.
 * CLOSING   No further client command starts, and all workers finish theirs.
 *           Then each link carries CLOSING. The peer stops using the link, and
 *           answers CLOSED once all writes that it sent there have their
 *           replies.
 *
 * Nothing waits for a peer that is unreachable or is stopping too, so a whole
 * ring stops as quickly as one node.
 */
#include "node/stop.h"

#include "coord/coord.h"
#include "node/inside.h"
#include "node/services/sentinel/sentinel_host.h"
#include "node/services/shards/shard_view.h"
#include "node/sets_host.h"
#include "redis/pubsub/lanes.h"

#include <stdio.h>

enum { POLL_MS = 5 };

static enum stop_stage
stage_of(const struct ring *ring)
{
    return atomic_load(&ring->stop.stage);
}

/* Any worker may request or abort a stop, so the stage may no longer be `from`.
 * Return false then. */
static bool
move(struct worker *worker, enum stop_stage from, enum stop_stage to)
{
    if (!atomic_compare_exchange_strong(&worker->node->ring->stop.stage, &from,
                                        to))
        return false;
    ring_rouse_all(worker);
    return true;
}

bool
worker_stop(struct worker *worker, bool is_immediate)
{
    struct node *node = worker->node;

    if (is_immediate || node->ring == NULL ||
        !atomic_load(&node->ring->is_active) ||
        atomic_load(&node->shared.is_loading)) {
        node->effects.shutdown(node->effects.self);
        return false;
    }
    if (!move(worker, STOP_ABORTED, STOP_REQUESTED))
        (void)move(worker, STOP_RUNNING, STOP_REQUESTED);
    return true;
}

/* Answer this worker's clients whose SHUTDOWN has been aborted. */
static void
notice_aborts(struct worker *worker)
{
    uint32_t aborts = atomic_load(&worker->node->ring->stop.aborts);
    struct session *session;

    if (LIKELY(aborts == worker->bus->aborts)) return;
    worker->bus->aborts = aborts;
    for (session = worker->first; session != NULL; session = session->next) {
        if (!session->waits_for_stop) continue;
        session->waits_for_stop = false;
        session->client.flags &= ~(uint32_t)CLIENT_CLOSE;
        session_finish(
            session, worker->env,
            BYTES_LIT("-ERR Errors trying to SHUTDOWN. Check logs.\r\n"));
        worker_wake(worker, session);
    }
}

void
stop_abort_command(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct ring *ring = worker->node->ring;

    if (!node_is_stopping(worker->node)) {
        reply_error(call->reply, "ERR No shutdown in progress.");
    } else if (!atomic_load(&ring->stop.is_removed) &&
               (move(worker, STOP_REQUESTED, STOP_ABORTED) ||
                move(worker, STOP_HANDOVER, STOP_ABORTED))) {
        atomic_fetch_add(&ring->stop.aborts, 1);
        ring_rouse_all(worker);
        ring_log(ring, "stop: aborted by a client");
        reply_ok(call->reply);
    } else {
        reply_error(call->reply, "ERR The shutdown can no longer be aborted.");
    }
}

void
stop_command(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    const struct node_effects *effects = &worker->node->effects;
    bool is_immediate = false;
    uint32_t i;

    for (i = 1; i < call->arg_count; i++)
        is_immediate |= cmd_arg_is(call, i, "now");
    if (effects->log != NULL)
        effects->log(effects->self,
                     "received SHUTDOWN from a client: stopping");
    if (worker->bus != NULL) notice_aborts(worker);
    /* Scripts take the end of the connection to mean that the node is gone. */
    if (worker_stop(worker, is_immediate)) {
        session_of_call(call)->waits_for_stop = true;
        call->client->flags |= CLIENT_WAITING;
    }
}

/* ---- the peers of a stopping node ---- */

void
stop_frame(struct worker *worker, struct bus_link *link, uint8_t type)
{
    if (type == FRAME_CLOSED) {
        if (link->own_close == CLOSE_PENDING) link->own_close = CLOSE_DONE;
    } else if (link->peer_close == CLOSE_NONE) {
        link->peer_close = CLOSE_PENDING;
        worker->bus->owes_closed = true;
        hub_note_closing(worker->node->shared.hub, link->number);
        if (link->peer != NULL) ring_unreachable(worker, link->peer);
    }
}

static void
answer_closing(struct worker *worker)
{
    static const struct frame closed = {.type = FRAME_CLOSED};
    struct bus_link *link;

    worker->bus->owes_closed = false;
    for (link = worker->bus->links; link != NULL; link = link->next) {
        if (!bus_is_open(link) || link->peer_close != CLOSE_PENDING) continue;
        if (coord_needs_link(worker->coord, &link->link)) {
            worker->bus->owes_closed = true;
        } else {
            link->peer_close = CLOSE_DONE;
            bus_write(worker, link, &closed, false);
        }
    }
}

/* ---- the stopping node ---- */

/* Return true if the peer needs nothing more from this link. */
static bool
close_link(struct worker *worker, struct bus_link *link)
{
    static const struct frame closing = {.type = FRAME_CLOSING};

    if (!bus_is_open(link) || link->number == 0) return true;
    if (link->own_close == CLOSE_NONE) {
        link->own_close = CLOSE_PENDING;
        bus_write(worker, link, &closing, false);
    }
    return link->own_close == CLOSE_DONE || link->is_silent;
}

static uint64_t
all_workers(const struct node *node)
{
    return UINT64_MAX >> (64 - node->worker_count);
}

static bool
has_staying_peer(const struct worker *worker)
{
    for (uint32_t i = 0; i < worker->bus->peer_count; i++) {
        if (ring_view_may_inherit(worker->node->ring->view,
                                  worker->bus->peers[i]->number))
            return true;
    }
    return false;
}

/* Return true once every worker has finished its clients' commands. Requests
 * that arrive later are resent elsewhere by their own nodes. */
static bool
drain(struct worker *worker)
{
    _Atomic uint64_t *drained = &worker->node->ring->stop.drained_workers;

    if (coord_is_idle(worker->coord) || !has_staying_peer(worker))
        atomic_fetch_or(drained, UINT64_C(1) << worker->index);
    return atomic_load(drained) == all_workers(worker->node);
}

static void
close_worker(struct worker *worker)
{
    struct cmd_shared *shared = &worker->node->shared;
    _Atomic uint64_t *idle = &worker->node->ring->stop.idle_workers;
    uint64_t bit = UINT64_C(1) << worker->index;
    bool is_idle = true;
    struct bus_link *link;

    atomic_store(&shared->pause_only_writes, false);
    atomic_store(&shared->pause_until_ms, INT64_MAX);
    if (!drain(worker)) return;
    hub_close(shared->hub);
    for (link = worker->bus->links; link != NULL; link = link->next)
        is_idle &= close_link(worker, link);
    if (is_idle)
        atomic_fetch_or(idle, bit);
    else
        atomic_fetch_and(idle, ~bit);
}

/* Messages of scripts would be dropped if a successor's overtook them. */
static bool
awaits_messages(struct worker *worker, int64_t limit_ms)
{
    struct hub *hub = worker->node->shared.hub;
    int64_t *began_ms = &worker->node->ring->stop.began_ms;

    if (!lanes_are_paused(hub)) *began_ms = worker->env->now_ms;
    lanes_pause(hub, true);
    return lanes_have_messages(hub) &&
           worker->env->now_ms - *began_ms < limit_ms / 4;
}

static void
begin_handover(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct member_view view;
    uint32_t i;

    sets_host_stop(worker, true);
    lanes_pause(worker->node->shared.hub, false);
    ring_enter(worker);
    if (members_find(ring->members, &ring->link.self, &view) &&
        view.health != MEMBER_REMOVED) {
        /* As RETURNING, a joiner would own slots that it has not received. */
        if (view.facts->phase == MEMBER_JOINING)
            members_hinder(ring->members, true);
        else if (view.facts->phase == MEMBER_NORMAL)
            members_set_phase(ring->members, MEMBER_RETURNING);
    }
    ring_leave(worker);
    for (i = 0; i < worker->bus->peer_count; i++) {
        if (worker->bus->peers[i]->is_up)
            ring_exchange(worker, NULL, &worker->bus->peers[i]->id);
    }
    (void)move(worker, STOP_REQUESTED, STOP_HANDOVER);
}

/* The next tick publishes NORMAL again. */
static void
undo_handover(struct worker *worker)
{
    struct ring *ring = worker->node->ring;

    sets_host_stop(worker, false);
    lanes_pause(worker->node->shared.hub, false);
    ring_enter(worker);
    members_hinder(ring->members, ring->is_hindered);
    ring_leave(worker);
    if (move(worker, STOP_ABORTED, STOP_RUNNING) &&
        atomic_load(&ring->stop.is_removed))
        (void)worker_stop(worker, false);
}

/* Return what is still to be handed over, or NULL. */
static const char *
pending_handover(struct worker *worker)
{
    struct ring *ring = worker->node->ring;

    if (ring->is_stale || !sets_host_may_stop(ring)) return "primaries";
    if (shard_view_has_clients(worker->node, worker->env->now_ms))
        return "cluster clients";
    if (failover_host_has_clients(worker->node, worker->env->now_ms))
        return "clients that were sent MOVING";
    /* No write has waited for them, and an orderly stop reports no loss. */
    if (has_staying_peer(worker) && lanes_have_events(worker->node->shared.hub))
        return "keyspace events";
    return NULL;
}

static bool
reaches_any(const struct worker *worker)
{
    const struct bus_link *link;

    for (link = worker->bus->links; link != NULL; link = link->next) {
        if (bus_is_open(link) && link->number != 0 && !link->is_silent &&
            link->peer_close == CLOSE_NONE)
            return true;
    }
    return false;
}

static void
log_timeout(struct ring *ring, const char *what)
{
    char line[128];

    (void)snprintf(line, sizeof(line),
                   "stop: no longer waiting for %s; see shutdown-timeout",
                   what);
    ring_log(ring, line);
}

/* Return true if the handover is complete or out of time. */
static bool
ends_handover(struct worker *worker, int64_t elapsed_ms, int64_t limit_ms)
{
    struct ring *ring = worker->node->ring;
    const char *pending;

    if (atomic_load(&ring->stop.is_removed)) return true;
    if (sets_is_last_holder(ring->sets)) {
        if (elapsed_ms < limit_ms - limit_ms / 10) return false;
        log_timeout(ring, "another owner to copy keys that only this node has");
    } else if ((pending = pending_handover(worker)) != NULL) {
        if (elapsed_ms < limit_ms / 2) return false;
        log_timeout(ring, pending);
    }
    return true;
}

static void
advance(struct worker *worker)
{
    struct node *node = worker->node;
    struct ring *ring = node->ring;
    int64_t limit_ms = ring_setting(ring, SETTING_SHUTDOWN_TIMEOUT) * 1000;
    int64_t elapsed_ms = worker->env->now_ms - ring->stop.began_ms;

    if (worker->env->now_ms < ring->stop.next_ms) return;
    ring->stop.next_ms = worker->env->now_ms + POLL_MS;
    switch (stage_of(ring)) {
    case STOP_ABORTED: undo_handover(worker); break;
    case STOP_REQUESTED:
        if (!awaits_messages(worker, limit_ms)) begin_handover(worker);
        break;
    case STOP_HANDOVER:
        if (ends_handover(worker, elapsed_ms, limit_ms))
            (void)move(worker, STOP_HANDOVER, STOP_CLOSING);
        break;
    case STOP_CLOSING:
        if (atomic_load(&ring->stop.idle_workers) != all_workers(node) &&
            reaches_any(worker)) {
            if (elapsed_ms < limit_ms) break;
            log_timeout(ring, "requests in flight");
        }
        (void)move(worker, STOP_CLOSING, STOP_DONE);
        node->effects.shutdown(node->effects.self);
        break;
    case STOP_RUNNING:
    case STOP_DONE: break;
    }
}

void
stop_turn_end(struct worker *worker)
{
    const struct ring *ring = worker->node->ring;

    if (UNLIKELY(worker->bus->owes_closed)) answer_closing(worker);
    notice_aborts(worker);
    if (LIKELY(stage_of(ring) == STOP_RUNNING)) return;
    if (stage_of(ring) == STOP_CLOSING) close_worker(worker);
    if (worker->index == 0) advance(worker);
}

int64_t
stop_deadline_ms(const struct worker *worker)
{
    enum stop_stage stage = stage_of(worker->node->ring);

    if (stage == STOP_RUNNING || stage == STOP_DONE) return INT64_MAX;
    return worker->env->now_ms + POLL_MS;
}

void
stop_removed(struct worker *worker)
{
    struct ring *ring = worker->node->ring;

    if (atomic_exchange(&ring->stop.is_removed, true)) return;
    ring_log(ring, "this node was removed from the ring: stopping. To join "
                   "again, start it with an empty data directory");
    (void)worker_stop(worker, false);
}
