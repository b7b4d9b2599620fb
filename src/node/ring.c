/*
 * What every part of a ring needs: its lock, its log, and who is reachable.
 */
#include "node/inside.h"

#include "base/hash.h"
#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "node/services/settings/feature.h"
#include "storage/store/stamp_time.h"

#include <stdio.h>
#include <string.h>

/* ---- a step of members ---- */

void
ring_enter(struct worker *worker)
{
    struct ring *ring = worker->node->ring;

    lock_take(&ring->lock);
    ring->running = worker;
}

void
ring_exchange(struct worker *worker, struct bus_link *link,
              const struct node_id *with)
{
    ring_enter(worker);
    worker->node->ring->answering = link;
    members_exchange(worker->node->ring->members, with, worker->env->now_ms,
                     worker->env->wall_ms);
    ring_leave(worker);
}

void
ring_leave(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    bool is_work;

    if (feature_update(ring)) atomic_store(&ring->is_changed, true);
    is_work = ring->letters != NULL || atomic_load(&ring->is_changed);
    ring->running = NULL;
    ring->answering = NULL;
    lock_drop(&ring->lock);
    if (is_work && worker->index != 0) ring_rouse(worker, 0);
}

void
ring_log(struct ring *ring, const char *line)
{
    const struct node_effects *effects = &ring->node->effects;

    effects->log(effects->self, line);
}

static const char *
refusal_advice(const struct link *link)
{
    if (link->refusal != LINK_REFUSED_SECRET) return "";
    if (!link->ring->lacks_secret)
        return link->party.has_other_account
                   ? "; if the secrets are equal, a proxy under another "
                     "account is in between, which needs tls-cluster"
                   : "";
    if (link->party.has_other_account)
        return "; it runs under another account, so run both nodes under one, "
               "or give them the same ring-secret";
    if (link->party.is_stranger)
        return "; this node has no ring secret and cannot tell the other's "
               "account, so both nodes need the same ring-secret";
    return "; this node has no ring secret, so both nodes need the same "
           "requirepass, or the same ring-secret";
}

void
ring_log_refusal(struct ring *ring, const struct bus_link *link)
{
    const char *colon = strrchr(link->address, ':');
    size_t size =
        link->link.is_caller || colon == NULL /* with the port that it chose */
            ? strlen(link->address)
            : (size_t)(colon - link->address);
    uint64_t mark = hash_mix(hash_plain(bytes_of(link->address, size)),
                             (uint64_t)link->link.refusal * 2 +
                                 link->link.was_refused_by_peer);
    const char *text = link_refusal_text(link->link.refusal);
    /* most reasons begin with that, or are nothing else */
    bool has_text = strncmp(link->link.reason, text, strlen(text)) == 0;
    char line[BUS_ADDRESS_MAX + LINK_REASON_MAX + 256];
    bool is_known = false;
    uint32_t i;

    lock_take(&ring->lock);
    for (i = 0; i < RING_LOGGED_MAX; i++)
        is_known = is_known || ring->logged[i] == mark;
    if (!is_known) {
        ring->logged[ring->logged_at] = mark;
        ring->logged_at = (ring->logged_at + 1) % RING_LOGGED_MAX;
    }
    lock_drop(&ring->lock);
    if (is_known) return;
    (void)snprintf(line, sizeof(line), "bus: %s %s %s: %s%s%s%s",
                   link->link.was_refused_by_peer ? "refused by" : "refused",
                   link->link.is_caller             ? "the node at"
                   : link->link.was_refused_by_peer ? "the caller from"
                                                    : "a connection from",
                   link->address, has_text ? "" : text,
                   has_text || link->link.reason[0] == '\0' ? "" : ": ",
                   link->link.reason, refusal_advice(&link->link));
    ring_log(ring, line);
}

uint32_t
ring_primary(const struct ring *ring, uint32_t slot)
{
    if (atomic_load(&ring->view->is_alone)) return ring->view->self;
    return sets_primary(ring->sets, slot);
}

/* ---- reachability ---- */

void
ring_raise(struct worker *worker)
{
    atomic_fetch_add(&worker->node->ring->epoch, 1);
    ring_rouse_all(worker);
}

static void
tell_reached(struct worker *worker, const struct bus_peer *peer, bool is_there)
{
    ring_enter(worker);
    members_reached(worker->node->ring->members, &peer->id, is_there);
    ring_leave(worker);
}

void
ring_unreachable(struct worker *worker, struct bus_peer *peer)
{
    struct ring_view *view = worker->node->ring->view;
    uint8_t before;

    if (peer->number == 0) return;
    if (ring_view_health(view, peer->number) & PEER_REACHABLE)
        atomic_store(&view->missed_ms, worker->env->now_ms);
    before =
        atomic_fetch_and(&view->health[peer->number], (uint8_t)~PEER_REACHABLE);
    if (!(before & PEER_REACHABLE)) return;
    tell_reached(worker, peer, false);
    ring_raise(worker);
}

void
ring_reachable(struct worker *worker, struct bus_peer *peer)
{
    struct ring_view *view = worker->node->ring->view;

    feature_note_peer(worker->node->ring, peer->number,
                      peer->dial.link->peer_level);
    atomic_fetch_or(&view->health[peer->number], PEER_REACHABLE);
    tell_reached(worker, peer, true);
    ring_raise(worker);
}

/* ---- sessions ---- */

void
ring_session_closed(struct worker *worker, const struct session *session)
{
    struct bus *bus = worker->bus;
    uint32_t kept = 0, i;

    for (i = 0; i < bus->due_count; i++) {
        if (bus->due[i] != session) bus->due[kept++] = bus->due[i];
    }
    bus->due_count = kept;
}

void
ring_session_due(struct worker *worker, struct session *session)
{
    struct bus *bus = worker->bus;

    if (bus->due_count > 0 && bus->due[bus->due_count - 1] == session) return;
    if (bus->due_count == bus->due_room) {
        bus->due_room += 64;
        bus->due =
            mem_must_array(bus->due, bus->due_room, sizeof(struct session *));
    }
    bus->due[bus->due_count++] = session;
}

/* ---- state ---- */

uint64_t
ring_key_count(const struct ring *ring)
{
    return store_count_all(ring->node->shared.store);
}

int64_t
ring_life_ms(const struct ring *ring, int64_t wall_ms)
{
    int64_t past_ms = stamp_wall_ms(ring->past) + 1;

    wall_ms = stamp_time_ms(ring->node->shared.store, wall_ms);
    return ring->past.bits != 0 && past_ms > wall_ms ? past_ms : wall_ms;
}
