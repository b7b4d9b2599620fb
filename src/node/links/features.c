#include "node/links/features.h"

#include "base/lock.h"
#include "bus/secrets.h"
#include "bus/wire.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"
#include "node/services/settings/access.h"
#include "node/services/settings/feature.h"
#include "node/services/settings/floor.h"

/* A node that starts during the ring's CLIENT PAUSE inherits it from its first
 * peer, before any write can have a quorum. It pauses only writes, so that it
 * can run an UNPAUSE. A peer may have missed an UNPAUSE, so a node believes
 * none once it has had a command itself, or has heard of the pause's end. */
struct ring_pause {
    struct lock lock;
    enum { PAUSE_UNKNOWN, PAUSE_INHERITED, PAUSE_KNOWN } state;
    int64_t until_ms;
    _Atomic uint64_t commands;
};

#define PAUSE_MS_MAX (INT64_MAX / 2)

static struct ring_pause *
pause_of(const struct worker *worker)
{
    return node_state(worker_node(worker), SERVICE_FEATURES);
}

void
features_note_pause(struct worker *worker)
{
    struct ring_pause *pause = pause_of(worker);
    int64_t until_ms = atomic_load(&worker_shared(worker)->pause_until_ms);

    if (until_ms == INT64_MAX) return; /* this node is stopping */
    lock_take(&pause->lock);
    pause->state = PAUSE_KNOWN;
    pause->until_ms = until_ms;
    pause->commands++;
    lock_drop(&pause->lock);
}

/* Return false if there is nothing to tell. */
static bool
read_pause(struct worker *worker, uint64_t *left_ms)
{
    struct ring_pause *pause = pause_of(worker);
    int64_t now_ms = worker_env(worker)->now_ms, until_ms;
    bool is_known;

    lock_take(&pause->lock);
    is_known = pause->state != PAUSE_UNKNOWN;
    /* An UNPAUSE of only this node does not pass through the ring's view. */
    until_ms = atomic_load(&worker_shared(worker)->pause_until_ms);
    if (pause->until_ms < until_ms) until_ms = pause->until_ms;
    *left_ms = until_ms > now_ms ? (uint64_t)(until_ms - now_ms) : 0;
    lock_drop(&pause->lock);
    return is_known && cmd_has_level(worker_shared(worker), FEATURE_LEVEL_13);
}

static void
inherit_pause(struct worker *worker, uint64_t left_ms)
{
    struct cmd_call call = {.env = worker_env(worker)};
    struct cmd_shared *shared = call.env->shared;
    struct ring_pause *pause = pause_of(worker);
    int64_t own_ms, until_ms;

    lock_take(&pause->lock);
    until_ms = own_ms = atomic_load(&shared->pause_until_ms);
    if (pause->state == PAUSE_UNKNOWN && left_ms > 0) {
        pause->state = PAUSE_INHERITED;
        pause->until_ms =
            call.env->now_ms + (int64_t)min_u64(left_ms, PAUSE_MS_MAX);
        if (own_ms <= call.env->now_ms) until_ms = pause->until_ms;
    } else if (pause->state == PAUSE_INHERITED && left_ms == 0) {
        if (own_ms == pause->until_ms) until_ms = 0;
        pause->state = PAUSE_KNOWN;
        pause->until_ms = 0;
    }
    lock_drop(&pause->lock);
    if (until_ms != own_ms) shared->host->pause(&call, until_ms, true);
}

void
features_send(struct worker *worker, struct bus_link *link)
{
    struct frame frame = {.type = FRAME_FEATURES};
    struct buf payload = {0};
    uint64_t pause_ms;
    bool has_pause = read_pause(worker, &pause_ms);

    wire_put_u8(&payload, FEATURE_LEVEL_MAX);
    access_put_announcement(worker_node(worker), &link->link, has_pause,
                            &payload);
    if (has_pause) wire_put_u64(&payload, pause_ms);
    frame.payload = buf_bytes(&payload);
    bus_write(worker, link, &frame, false);
    buf_deinit(&payload);
}

void
features_take(struct worker *worker, struct bus_link *link,
              const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t pause_ms;

    if (frame->payload.size == 0 || frame->payload.data[0] == 0)
        link_break(&link->link, "malformed FEATURES frame");
    else
        link->peer_level = (uint8_t)frame->payload.data[0];
    if (frame->payload.size < 9) return;
    (void)wire_u8(&reader);
    access_take_announcement(worker_node(worker), &link->link, &reader);
    pause_ms = wire_u64(&reader);
    if (!reader.is_bad) inherit_pause(worker, pause_ms);
}

bool
features_admit(struct worker *worker, struct bus_link *link, bool may_yield)
{
    struct ring *ring = worker_ring(worker);

    if (link->peer_level < FEATURE_LEVEL_FLOOR)
        floor_note_old_peer(ring, link->address);
    if (floor_old_peer(ring) == NULL &&
        (may_yield || link->peer_level >= feature_level(ring)))
        return true;
    link_refuse(&link->link, LINK_REFUSED_VERSION,
                "the ring's feature level needs a newer kula-server",
                worker_env(worker)->wall_ms);
    return false;
}

/* The catalog does not reach a node that is still joining. So tell every link
 * when the passwords, the ring secret or the pause change. */
static void
announce_changes(struct worker *worker)
{
    uint64_t announcement =
        atomic_load(&worker_shared(worker)->users.requirepass.announcement);
    uint64_t *announced = worker_state(worker, SERVICE_FEATURES);
    struct bus_link *link;

    announcement += secrets_changes(ring_link(worker_ring(worker)));
    announcement += atomic_load(&pause_of(worker)->commands);
    if (announcement == *announced) return;
    *announced = announcement;
    access_set_bus_password(worker_node(worker));
    for (link = worker_bus(worker)->links; link != NULL; link = link->next)
        if (bus_is_open(link)) features_send(worker, link);
}

const struct service features_service = {
    .id = SERVICE_FEATURES,
    .node_bytes = sizeof(struct ring_pause),
    .worker_bytes = sizeof(uint64_t),
    .tick = announce_changes,
};
