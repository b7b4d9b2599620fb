#include "coord/script_monitor.h"

#include "coord/coord_link.h"
#include "coord/op.h"

static void
send_frame(struct coord *coord, struct link *link, uint64_t request_id,
           struct bytes line)
{
    struct frame frame = {.type = FRAME_MONITOR, .request_id = request_id};
    size_t place = link_begin(link, &frame, coord_wall(coord));

    wire_put_raw(&link->out, line);
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

static void
send_line(struct coord *coord, struct link *link, uint64_t request_id,
          struct bytes line)
{
    if (link_unsent(link) + line.size < LINK_OUT_SOFT) {
        send_frame(coord, link, request_id, line);
    } else if (coord_link_of(link)->gap_request != request_id) {
        coord_link_of(link)->gap_request = request_id;
        send_frame(coord, link, request_id, MONITOR_GAP);
    }
}

void
script_monitor_ask(struct coord *coord, const struct op *op, struct link *link)
{
    send_frame(coord, link, op->id, BYTES_LIT(""));
}

void
script_monitor_frame(struct coord *coord, struct link *link,
                     const struct frame *frame)
{
    const struct op *op = op_find(coord, frame->request_id);

    if (frame->payload.size == 0) {
        coord_link_of(link)->monitored_request = frame->request_id;
    } else if (op != NULL) {
        script_monitor_show(coord, &op->asker, frame->payload);
    }
}

void
script_monitor_show(struct coord *coord, const struct asker *asker,
                    struct bytes line)
{
    while (asker->parent != NULL)
        asker = &asker->parent->asker;
    if (asker->client != NULL) {
        coord->effects.monitor(coord->effects.self, line);
    } else if (asker->link != NULL && asker->link->state == LINK_OPEN) {
        send_line(coord, asker->link, asker->request_id, line);
    }
}
