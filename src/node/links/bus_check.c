/*
 * Judges a worker's links by their silence.
 *
 * A link that breaks, or owes a sign of life for LINK_SILENT_MS, makes its peer
 * unreachable for the whole node at once. Worker 0's own link makes it
 * reachable again, by something that was heard on it since.
 */
#include "coord/coord.h"
#include "node/inside.h"
#include "node/links/loading.h"

/* Who has just returned would else be taken for what it was before. */
static bool
is_known(struct worker *worker, const struct link *link)
{
    struct ring *ring = worker->node->ring;
    bool is;

    ring_enter(worker);
    is = members_knows(ring->members, &link->peer, &link->peer_life);
    ring_leave(worker);
    return is && !atomic_load(&ring->is_changed); /* and view->health too */
}

/* Worker 0: its own link to this peer says how things are. Before anything
 * about keys is said over a new link, each side hears what the other thinks of
 * it. */
static void
judge(struct worker *worker, struct bus_peer *peer)
{
    const struct ring_view *view = worker->node->ring->view;
    struct bus_link *link = peer->dial.link;
    bool is_set;

    if (peer->number == 0) return;
    is_set = (ring_view_health(view, peer->number) & PEER_REACHABLE) != 0;
    if (!is_set && peer->is_up) { /* another link spoke: ask this one */
        peer->is_up = false;
        peer->is_doubted = true;
        if (bus_is_open(link)) {
            struct frame ping = {.type = FRAME_PING};

            bus_write(worker, link, &ping, true);
        }
    }
    if (is_set || peer->is_gone || !bus_is_open(link) || link->number == 0 ||
        link->is_silent || link->peer_close != CLOSE_NONE) {
        return;
    }
    if (peer->is_doubted || !worker->node->ring->time.is_ready) return;
    if ((ring_view_health(view, peer->number) & PEER_DOWN) ||
        peer->gossip_ms < link->open_ms) {
        ring_exchange(worker, link, &peer->id);
        return;
    }
    if (!is_known(worker, &link->link)) return; /* it follows the gossip */
    peer->is_up = true;
    ring_reachable(worker, peer);
}

static void
check_silence(struct worker *worker, struct bus_link *link)
{
    int64_t silent_ms = link_silence_ms(&link->link, worker->env->now_ms);
    int64_t limit_ms = LINK_SILENT_MS + link->link.grace_ms;

    if (silent_ms < limit_ms) {
        int64_t then_ms = worker->env->now_ms + limit_ms - silent_ms;

        link->is_silent = false;
        if (silent_ms > 0 && then_ms < worker->bus->wake_ms)
            worker->bus->wake_ms = then_ms;
        return;
    }
    if (!link->is_silent && link->peer != NULL)
        ring_unreachable(worker, link->peer);
    if (!link->is_silent) coord_link_silent(worker->coord, &link->link);
    link->is_silent = true;
    if (silent_ms >= BUS_DEAD_MS + link->link.grace_ms)
        bus_break(worker, link, "silent");
}

void
bus_check(struct worker *worker)
{
    struct bus *bus = worker->bus;
    int64_t now_ms = worker->env->now_ms, since_ms = now_ms - bus->checked_ms;
    bool was_stalled = bus->checked_ms > 0 && since_ms > BUS_STALL_MS;
    struct bus_link *link;
    uint32_t i;

    if (since_ms < BUS_CHECK_MS && now_ms < bus->wake_ms) return;
    bus->checked_ms = now_ms;
    bus->wake_ms = INT64_MAX;
    for (link = bus->links; link != NULL; link = link->next) {
        if (link->link.state == LINK_OPEN && !was_stalled)
            check_silence(worker, link);
    }
    if (worker->index == 0 && !worker_is_reading(worker)) {
        for (i = 0; i < bus->peer_count; i++)
            judge(worker, bus->peers[i]);
    }
    health_update(worker);
    bus_dial_due(worker);
}

/* Links that the removed peer dialled stay, so that it hears of its removal. */
static void
drop_removed(struct worker *worker, struct bus_link *link)
{
    bus_announce(worker, link);
    if (link->number == 0 && link->link.is_caller)
        link_break(&link->link, "the ring removed this node");
}

/* LINK_SILENT_MS suits the default timeouts. It grows in proportion if both are
 * raised, or a slow node would stop being a primary although requests may wait.
 */
static int64_t
grace_ms(const struct ring *ring)
{
    int64_t limit_ms = (int64_t)min_u64(
        (uint64_t)ring_setting(ring, SETTING_QUORUM_TIMEOUT_MS) * 2 / 5,
        (uint64_t)ring_setting(ring, SETTING_NODE_TIMEOUT_MS) * 2 / 15);

    return limit_ms > LINK_SILENT_MS ? limit_ms - LINK_SILENT_MS : 0;
}

/* A frame that needs no answer is followed by a PING up to a tick after
 * LINK_PING_MS. A distant peer needs more than the rest of LINK_SILENT_MS to
 * answer that. Its excess counts twice, to allow for jitter. */
static int64_t
distance_grace_ms(const struct link *link)
{
    enum { NEAR_MS = 100 };

    if (link->round_trip_ms <= NEAR_MS) return 0;
    return (int64_t)min_u64(2 * (uint64_t)(link->round_trip_ms - NEAR_MS),
                            LINK_SILENT_MS);
}

static void
count_sent(struct ring *ring, struct bus_link *link)
{
    if (link->number == 0 || link->link.sent_bytes == 0) return;
    ring->sent_bytes[link->number] += link->link.sent_bytes;
    link->link.sent_bytes = 0;
}

uint64_t
bus_sent_bytes(const struct ring *ring, uint32_t number)
{
    return ring->sent_bytes[number];
}

void
bus_tick(struct worker *worker)
{
    struct cmd_env *env = worker->env;
    int64_t grace = grace_ms(worker->node->ring);
    struct bus_link *link;

    for (link = worker->bus->links; link != NULL; link = link->next) {
        count_sent(worker->node->ring, link);
        if (link->link.state == LINK_BROKEN) continue;
        link->link.grace_ms = grace + distance_grace_ms(&link->link);
        link_tick(&link->link, env->now_ms, env->wall_ms);
        round_trips_tick(worker, link);
        if (bus_is_open(link) && link->peer != NULL && link->peer->is_gone)
            drop_removed(worker, link);
        bus_look_at(worker, link);
    }
    if (worker_is_reading(worker)) {
        health_update(worker); /* bus_check may not run meanwhile */
        if (worker->index == 0) loading_announce(worker);
    } else if (worker->index == 0) {
        discovery_tick(worker);
    }
}

/* coord/ may have broken a link since the last look. */
void
bus_turn_end(struct worker *worker)
{
    for (struct bus_link *link = worker->bus->links; link != NULL;
         link = link->next) {
        if (link->link.state == LINK_BROKEN && !link->is_lost)
            bus_look_at(worker, link);
    }
}
