/*
 * Sends and receives the progress of a load. A loading node accepts no links,
 * so it reports over those that it has dialled to forward its clients'
 * commands.
 */
#include "node/links/loading.h"

#include "bus/wire.h"
#include "node/services/service/api.h"

enum { ANNOUNCE_MS = 1000 };

uint32_t
loading_progress(const struct node *node)
{
    const struct load_facts *facts = &node_shared(node)->loading;
    uint64_t total = facts->total_bytes;

    if (total == 0) return 0;
    return (uint32_t)(min_u64(facts->loaded_bytes, total) * MEMBER_LOADED /
                      total);
}

void
loading_announce(struct worker *worker)
{
    int64_t now_ms = worker_env(worker)->now_ms;
    struct frame frame = {.type = FRAME_LOADING};
    struct buf payload = {0};

    wire_put_varint(&payload, loading_progress(worker_node(worker)));
    frame.payload = buf_bytes(&payload);
    for (struct bus_link *link = worker_bus(worker)->links; link != NULL;
         link = link->next) {
        if (!bus_is_open(link) || now_ms < link->loading_due_ms) continue;
        link->loading_due_ms = now_ms + ANNOUNCE_MS;
        bus_write(worker, link, &frame, false);
    }
    buf_deinit(&payload);
}

void
loading_frame(struct worker *worker, struct link *link,
              const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t progress = wire_varint(&reader);

    if (reader.is_bad || progress > MEMBER_LOADED) {
        link_break(link, "malformed LOADING frame");
        return;
    }
    ring_enter(worker);
    members_heard_loading(ring_members(worker_ring(worker)), &link->peer,
                          &link->peer_life, (uint32_t)progress,
                          worker_env(worker)->now_ms);
    ring_leave(worker);
}
