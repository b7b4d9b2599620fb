#include "coord/one_set/release.h"

#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/one_set/sequences.h"
#include "coord/one_set/waiting.h"

enum { IDLE_MS = 200 };

static bool
release_here(struct coord *coord, uint64_t set, const struct rset_request *last)
{
    struct local_set *local;
    bool may_write;

    waiting_lock(coord);
    local = sets_find(coord->ordered.sets, set);
    may_write = local != NULL && local_set_may_write(local);
    if (may_write) rset_release(local->log, last);
    sets_leave(coord->ordered.sets);
    return may_write;
}

static bool
release(struct coord *coord, uint64_t set, const struct rset_request *last)
{
    struct frame frame = {.type = FRAME_RELEASE};
    struct set_route route;
    struct link *link;
    bool is_known;
    size_t place;

    waiting_lock(coord);
    is_known = sets_route(coord->ordered.sets, set, &route);
    sets_leave(coord->ordered.sets);
    if (!is_known || route.primary == RING_NOBODY) return false;
    if (route.primary == coord_self(coord))
        return release_here(coord, set, last);
    if (!coord_link_is_usable(coord, route.primary)) return false;
    link = coord_link_to(coord, route.primary);
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_varint(&link->out, set);
    wire_put_varint(&link->out, last->session);
    wire_put_varint(&link->out, last->run);
    wire_put_varint(&link->out, last->answered);
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
    return true;
}

void
release_turn(struct coord *coord)
{
    coord->ordered.release_ms = coord_now(coord) + IDLE_MS;
    sequences_release_idle(coord, release);
}

void
release_frame(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t set = wire_varint(&reader);
    struct rset_request last = {.session = (uint32_t)wire_varint(&reader)};

    last.run = wire_varint(&reader);
    last.sequence = last.answered = wire_varint(&reader);
    if (!wire_is_done(&reader)) {
        link_break(link, "malformed RELEASE frame");
    } else if (last.session >> 8 == coord_link_of(link)->number) {
        (void)release_here(coord, set, &last);
    }
}
