#include "node/links/features.h"

#include "bus/secrets.h"
#include "bus/wire.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"
#include "node/services/settings/access.h"
#include "node/services/settings/feature.h"
#include "node/services/settings/floor.h"

void
features_send(struct worker *worker, struct bus_link *link)
{
    struct frame frame = {.type = FRAME_FEATURES};
    struct buf payload = {0};

    wire_put_u8(&payload, FEATURE_LEVEL_MAX);
    access_put_announcement(worker_node(worker), &link->link, &payload);
    frame.payload = buf_bytes(&payload);
    bus_write(worker, link, &frame, false);
    buf_deinit(&payload);
}

void
features_take(struct worker *worker, struct bus_link *link,
              const struct frame *frame)
{
    if (frame->payload.size == 0 || frame->payload.data[0] == 0)
        link_break(&link->link, "malformed FEATURES frame");
    else
        link->peer_level = (uint8_t)frame->payload.data[0];
    if (frame->payload.size >= 9)
        access_take_announcement(
            worker_node(worker), &link->link,
            bytes_of(frame->payload.data + 1, frame->payload.size - 1));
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
 * when the passwords or the ring secret change. */
static void
announce_passwords(struct worker *worker)
{
    uint64_t announcement =
        atomic_load(&worker_shared(worker)->users.requirepass.announcement);
    uint64_t *announced = worker_state(worker, SERVICE_FEATURES);
    struct bus_link *link;

    announcement += secrets_changes(ring_link(worker_ring(worker)));
    if (announcement == *announced) return;
    *announced = announcement;
    access_set_bus_password(worker_node(worker));
    for (link = worker_bus(worker)->links; link != NULL; link = link->next)
        if (bus_is_open(link)) features_send(worker, link);
}

const struct service features_service = {
    .id = SERVICE_FEATURES,
    .worker_bytes = sizeof(uint64_t),
    .tick = announce_passwords,
};
